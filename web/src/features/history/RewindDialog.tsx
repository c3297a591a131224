import { useRef, useState } from 'react';
import { api, spaceChanged, spaceName, unwrap, type Schemas, type Space } from '../../api';
import { formatDateTime } from '../../lib/format';
import { t } from '../../lib/i18n';
import { baseName } from '../../lib/paths';
import { Button, Dialog, displayName, FormDialog, Name, Notice, TextField } from '../../ui';

const HOUR_MS = 3_600_000;
const SKIPPED_SHOWN = 20;
const SHORTCUTS = [
  [t('1 hour ago'), 1],
  [t('1 day ago'), 24],
  [t('1 week ago'), 7 * 24],
] as const;

/** A local time in the format of a datetime-local input. */
function hoursAgo(hours: number): string {
  const time = new Date(Date.now() - hours * HOUR_MS);
  return new Date(time.getTime() - time.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}

export function RewindDialog({ space, path, onClose }: { space: Space; path: string; onClose: () => void }) {
  const [time, setTime] = useState('');
  const [result, setResult] = useState<Schemas['Rewound']>();
  // The form also closes itself after a success, but then the report takes its place.
  const succeeded = useRef(false);
  const name = displayName(baseName(path) || spaceName(space));
  const atMs = new Date(time).getTime();

  async function rewind() {
    try {
      setResult(await unwrap(api.POST('/api/v1/rewind', { body: { space: space.id, path, at_ms: atMs } })));
      succeeded.current = true;
    } finally {
      // A failure can leave some of the files restored.
      spaceChanged(space);
    }
  }

  if (result) return <Report result={result} atMs={atMs} onClose={onClose} />;
  return (
    <FormDialog
      title={t('Restore “{name}” to an earlier time', { name })}
      submitLabel={t('Restore')}
      onClose={() => {
        if (!succeeded.current) onClose();
      }}
      onSubmit={rewind}
    >
      <TextField
        label={t('Date and time')}
        type="datetime-local"
        step={1}
        value={time}
        onChange={setTime}
        isRequired
        validate={(value) =>
          new Date(value).getTime() > Date.now() ? t('Choose a time in the past.') : null
        }
      />
      <div className="row wrap">
        {SHORTCUTS.map(([label, hours]) => (
          <Button key={label} onPress={() => setTime(hoursAgo(hours))}>
            {label}
          </Button>
        ))}
      </div>
      <p className="muted">
        {t(
          'Changed, renamed and deleted files go back to how they were then. Files created since then go to the trash. The current content stays in the version history.',
        )}
      </p>
    </FormDialog>
  );
}

function Report({
  result,
  atMs,
  onClose,
}: {
  result: Schemas['Rewound'];
  atMs: number;
  onClose: () => void;
}) {
  const { files, removed, names, unavailable, skipped, renames_incomplete } = result;
  const changes = [
    files > removed &&
      t('{count, plural, one {# file} other {# files}} restored.', { count: files - removed }),
    removed > 0 &&
      t('{count, plural, one {# newer file} other {# newer files}} moved to the trash.', { count: removed }),
    names > 0 &&
      t('{count, plural, one {# change} other {# changes}} to names and folders undone.', { count: names }),
  ].filter((line) => line !== false);
  return (
    <Dialog
      title={t('Restored to {time}', { time: formatDateTime(atMs) })}
      onClose={onClose}
      footer={
        <Button variant="primary" onPress={onClose}>
          {t('Done')}
        </Button>
      }
    >
      <div>
        {changes.length > 0 ? changes.map((line) => <p key={line}>{line}</p>) : t('No file was changed.')}
      </div>
      {unavailable > 0 && (
        <Notice tone="warning">
          {t(
            'For {count, plural, one {# file} other {# files}}, the version from that time is no longer kept. Each got an earlier version or stayed as it was.',
            { count: unavailable },
          )}
        </Notice>
      )}
      {renames_incomplete && (
        <Notice tone="warning">
          {t(
            'The history of renames may not reach back to that time. Some files and folders may still have their later names.',
          )}
        </Notice>
      )}
      {skipped.length > 0 && (
        <Notice tone="warning">
          {t('{count, plural, one {# item} other {# items}} could not be restored:', {
            count: skipped.length,
          })}
          {skipped.slice(0, SKIPPED_SHOWN).map((item) => (
            <Name key={item}>{item}</Name>
          ))}
          {skipped.length > SKIPPED_SHOWN && '…'}
        </Notice>
      )}
    </Dialog>
  );
}
