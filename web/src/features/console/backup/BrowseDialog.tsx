// Chooses a time, and what to restore from it.
import { ArchiveRestore } from 'lucide-react';
import { useState } from 'react';
import { Form } from 'react-aria-components';
import { t } from '../../../lib/i18n';
import { Button, Dialog, Notice, TextField } from '../../../ui';
import { formatMoment, toMs } from '../audit/time';
import { Loaded, Pager } from '../shared';
import type { Backup } from './backup';
import { useListing } from './browse';
import { Entries, FolderPath } from './Folder';
import { RestoreDialog, type Source } from './RestoreDialog';

interface View {
  /** Null for the newest time. */
  atMs: number | null;
  /** Empty for the list of buckets. */
  bucket: string;
  /** Empty, or ending in a slash. */
  folder: string;
  point: string | null;
  cursors: string[];
}

function TimeForm({ backup, onChoose }: { backup: Backup; onChoose: (atMs: number | null) => void }) {
  const [typed, setTyped] = useState('');
  return (
    <Form
      className="backup-time"
      onSubmit={(event) => {
        event.preventDefault();
        onChoose(toMs(typed) ?? null);
      }}
    >
      <TextField label={t('Time')} type="datetime-local" step={1} value={typed} onChange={setTyped} />
      <Button type="submit">{t('Show files')}</Button>
      <p className="field-hint">
        {t('Enter a local time, or leave it empty for the newest.')}{' '}
        {backup.earliest_ms != null &&
          t('The earliest is {time}.', { time: formatMoment(Math.ceil(backup.earliest_ms / 1000) * 1000) })}
      </p>
    </Form>
  );
}

function ListingTime({ ms, chosenMs }: { ms: number; chosenMs: number | null }) {
  const isEarlier = chosenMs !== null && ms < chosenMs;
  return (
    <Notice tone={isEarlier ? 'warning' : 'neutral'}>
      {t('This is the backup at {time}.', { time: formatMoment(ms) })}{' '}
      {isEarlier && t('That is earlier than the time you chose.')}
    </Notice>
  );
}

export function BrowseDialog({ backup, onClose }: { backup: Backup; onClose: () => void }) {
  const [view, setView] = useState<View>({ atMs: null, bucket: '', folder: '', point: null, cursors: [] });
  const [source, setSource] = useState<Source>();
  const { atMs, bucket, folder, point, cursors } = view;
  const cursor = cursors.at(-1);
  const query = useListing({ at_ms: point ? null : atMs, point, bucket, path: folder, after: cursor ?? '' });
  const listing = query.data;

  function open(toBucket: string, toFolder: string, toCursors: string[] = []) {
    // A point is valid only in the bucket whose listing returned it.
    const kept = bucket && toBucket === bucket ? (listing?.point ?? point) : null;
    setView({ atMs, bucket: toBucket, folder: toFolder, point: kept, cursors: toCursors });
  }
  function chooseTime(toAtMs: number | null) {
    if (toAtMs === atMs && !point && !cursor) void query.refetch();
    else setView({ ...view, atMs: toAtMs, point: null, cursors: [] });
  }
  function restore(path: string) {
    if (listing) setSource({ bucket, path, point: listing.point, timeMs: listing.time_ms });
  }

  const footer = bucket && (
    <Button variant="primary" icon={ArchiveRestore} isDisabled={!listing} onPress={() => restore(folder)}>
      {folder ? t('Restore this folder') : t('Restore this bucket')}
    </Button>
  );
  return (
    <Dialog title={t('Restore files')} wide footer={footer} onClose={onClose}>
      <TimeForm backup={backup} onChoose={chooseTime} />
      <FolderPath bucket={bucket} folder={folder} onOpen={open} />
      {query.isFetching && (
        <p className="muted small">{t('Opening the backup. A large one can take minutes.')}</p>
      )}
      <Loaded query={query}>
        {({ time_ms, entries }) => (
          <>
            <ListingTime ms={time_ms} chosenMs={atMs} />
            <Entries bucket={bucket} folder={folder} entries={entries} onOpen={open} onRestore={restore} />
          </>
        )}
      </Loaded>
      <Pager
        paging={{ cursors, cursor, setCursors: (to) => open(bucket, folder, to) }}
        next={listing?.next}
        isLoading={query.isPending}
      />
      <p className="muted small">{t('The audit log records each listing and restore.')}</p>
      {source && <RestoreDialog source={source} onStarted={onClose} onClose={() => setSource(undefined)} />}
    </Dialog>
  );
}
