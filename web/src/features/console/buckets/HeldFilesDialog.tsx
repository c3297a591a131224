// A space on a legal hold, as it was at an earlier time.
import { useQuery } from '@tanstack/react-query';
import { Download } from 'lucide-react';
import { Fragment, useState } from 'react';
import { Form } from 'react-aria-components';
import { api, heldUrl, startDownload, unwrap, type Schemas } from '../../../api';
import { formatBytes, formatDateTime } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { Badge, Button, Dialog, displayName, FileIcon, IconButton, Name, TextField } from '../../../ui';
import { compareByName } from '../../files/order';
import type { Timeline } from '../../rewind/changes';
import { formatMoment, toMs } from '../audit/time';
import { FolderLink } from '../backup/Folder';
import { ListTable, Loaded, type Column } from '../shared';
import '../backup/backup.css';

type Entry = Schemas['HeldEntry'];

interface Props {
  space: string;
  timeline: Timeline;
  onClose: () => void;
}

export function HeldFilesDialog({ space, timeline: { name, oldest_ms }, onClose }: Props) {
  const [typed, setTyped] = useState('');
  // `trail` has the folders from the root to the open one.
  const [view, setView] = useState<{ at_ms: number; trail: Entry[] }>();
  return (
    <Dialog title={t('“{name}” at an earlier time', { name: displayName(name) })} wide onClose={onClose}>
      <Form
        className="backup-time"
        onSubmit={(event) => {
          event.preventDefault();
          setView({ at_ms: toMs(typed) ?? Date.now(), trail: [] });
        }}
      >
        <TextField label={t('Time')} type="datetime-local" step={1} value={typed} onChange={setTyped} />
        <Button type="submit">{t('Show files')}</Button>
        <p className="field-hint">
          {t('Enter a local time, or leave it empty for the newest.')}{' '}
          {oldest_ms != null &&
            t('The earliest is {time}.', { time: formatMoment(Math.ceil(oldest_ms / 1000) * 1000) })}
        </p>
      </Form>
      {view && (
        <HeldFolder space={space} name={name} {...view} onOpen={(trail) => setView({ ...view, trail })} />
      )}
      <p className="muted small">{t('The audit log records each listing, download and export.')}</p>
    </Dialog>
  );
}

interface HeldFolderProps {
  space: string;
  name: string;
  at_ms: number;
  trail: Entry[];
  onOpen: (trail: Entry[]) => void;
}

function HeldFolder({ space, name, at_ms, trail, onOpen }: HeldFolderProps) {
  const folder = { space, at_ms, id: trail.at(-1)?.id };
  const query = useQuery({
    queryKey: ['held-files', folder],
    queryFn: () => unwrap(api.GET('/api/v1/holds/files', { params: { query: folder } })),
    select: ({ entries }) => entries.toSorted(compareByName),
    // Each request is an entry in the audit log.
    staleTime: Infinity,
    gcTime: 0,
  });
  const isKept = (entry: Entry) => entry.kind === 'file' && entry.saved_ms != null;
  const columns: Column<Entry>[] = [
    {
      title: t('Name'),
      sort: ({ name }) => name,
      cell: (entry) => (
        <div className="object-name">
          <FileIcon name={entry.name} kind={entry.kind} size={20} />
          {entry.kind === 'folder' ? (
            <FolderLink name={entry.name} onPress={() => onOpen([...trail, entry])} />
          ) : (
            <Name>{entry.name}</Name>
          )}
          {entry.kind === 'file' && !isKept(entry) && <Badge tone="warning">{t('No longer kept')}</Badge>}
        </div>
      ),
    },
    {
      title: t('Modified'),
      sort: ({ saved_ms }) => saved_ms,
      desktopOnly: true,
      cell: ({ saved_ms }) => saved_ms != null && formatDateTime(saved_ms),
    },
    {
      title: t('Size'),
      sort: (entry) => (isKept(entry) ? entry.bytes : null),
      kind: 'number',
      cell: (entry) => isKept(entry) && formatBytes(entry.bytes),
    },
    {
      title: t('Actions'),
      kind: 'actions',
      cell: (entry) =>
        isKept(entry) && (
          <IconButton
            label={t('Download {name}', { name: displayName(entry.name) })}
            icon={Download}
            onPress={() => startDownload(heldUrl('content', { ...folder, id: entry.id }))}
          />
        ),
    },
  ];
  return (
    <>
      <nav className="object-path" aria-label={t('Folder')}>
        <FolderLink name={name} onPress={() => onOpen([])} />
        {trail.map((entry, index) => (
          <Fragment key={entry.id}>
            <span className="muted" aria-hidden>
              /
            </span>
            <FolderLink name={entry.name} onPress={() => onOpen(trail.slice(0, index + 1))} />
          </Fragment>
        ))}
      </nav>
      <Loaded query={query}>
        {(entries) => (
          <div className="stack backup-entries">
            <ListTable
              key={`${at_ms}/${folder.id ?? ''}`}
              label={t('Files')}
              columns={columns}
              rows={entries}
              rowKey={({ id }) => id}
              empty={t('This folder was empty at that time.')}
            />
            <div className="row wrap">
              <Button icon={Download} onPress={() => startDownload(heldUrl('zip', folder))}>
                {t('Export this folder as ZIP')}
              </Button>
              <span className="muted small">{t('As of {time}', { time: formatMoment(at_ms) })}</span>
            </div>
          </div>
        )}
      </Loaded>
    </>
  );
}
