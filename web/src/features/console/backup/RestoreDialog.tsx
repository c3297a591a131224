// Chooses the destination, and starts a restore.
import { useEffect, useRef, useState } from 'react';
import { t } from '../../../lib/i18n';
import { Checkbox, displayName, Notice, TextField } from '../../../ui';
import { formatMoment } from '../audit/time';
import { admin, ChangeDialog, Facts } from '../shared';
import { browse } from './browse';

export interface Source {
  bucket: string;
  /** Empty for the whole bucket. */
  path: string;
  point: string;
  timeMs: number;
}

interface RestoreDialogProps {
  source: Source;
  onStarted: () => void;
  onClose: () => void;
}

function effectOf(hasDestination: boolean, overwrite: boolean): string {
  if (overwrite)
    return t(
      'The restored content becomes the newest version of each file, so the bucket needs versioning. Files that were added later stay.',
    );
  return hasDestination
    ? t(
        'Missing and deleted files are restored. A file with other content stays, and is listed as not restored.',
      )
    : t(
        'The files return to their original place. If it is in use, also in the trash, they get a new name beside it.',
      );
}

export function RestoreDialog({ source, onStarted, onClose }: RestoreDialogProps) {
  const { bucket, path, point, timeMs } = source;
  const [typed, setTyped] = useState('');
  const [overwrite, setOverwrite] = useState(false);
  const to = typed.trim() || null;
  const opening = useRef<AbortController>(null);
  useEffect(() => () => opening.current?.abort(), []);

  async function start() {
    // The server closes idle points, and refuses a restore until it has opened the point again.
    opening.current = new AbortController();
    await browse({ at_ms: null, point, bucket, path, after: '' }, opening.current.signal);
    await admin.POST('/v1/restores', { body: { bucket, path, point, to, overwrite } });
    onStarted();
  }

  return (
    <ChangeDialog
      title={t('Restore from the backup')}
      submitLabel={t('Restore')}
      danger={overwrite}
      done={t('Restore started')}
      onSubmit={start}
      onClose={onClose}
    >
      <Facts
        facts={[
          [t('Source'), displayName(`${bucket}/${path}`)],
          [t('Time'), formatMoment(timeMs)],
        ]}
      />
      <TextField
        label={t('Destination')}
        hint={t('BUCKET or BUCKET/PATH. Leave it empty for the original place.')}
        value={typed}
        onChange={setTyped}
      />
      <Checkbox isSelected={overwrite} onChange={setOverwrite}>
        {t('Overwrite existing files')}
      </Checkbox>
      <Notice tone={overwrite ? 'warning' : 'neutral'}>{effectOf(to !== null, overwrite)}</Notice>
      <p className="muted small">
        {t(
          'Everyone with access to the destination can read the files. Shares, links and comments are not restored.',
        )}
      </p>
    </ChangeDialog>
  );
}
