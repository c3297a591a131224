import { CircleCheck, RotateCw } from 'lucide-react';
import type { Snapshot, UploadQueue } from '../features/uploads/scheduler';
import { progressText } from '../features/uploads/texts';
import { UploadList } from '../features/uploads/UploadList';
import { t } from '../lib/i18n';
import { Button, Notice, ProgressBar } from '../ui';

interface Props {
  queue: UploadQueue;
  snapshot: Snapshot;
  owner: string;
  /** Chosen files that were left out, because they are too large or cannot be read. */
  notSent: number;
}

/** Screen readers announce this, so it has no running figures. */
function headline({ items, counts, remaining, stop }: Snapshot): string {
  if (remaining > 0 && stop) return t('Uploads paused');
  if (remaining > 0)
    return t('Uploading {count, plural, one {# item} other {# items}}', { count: items.length });
  if (counts.done === 0) return t('Nothing was uploaded');
  const count = items.filter(({ state, file }) => state === 'done' && file).length;
  return t(
    '{count, plural, =0 {The folder was received.} one {# file was received.} other {# files were received.}}',
    { count },
  );
}

/** The progress of an upload, and then its receipt. */
export function UploadStatus({ queue, snapshot, owner, notSent }: Props) {
  const { items, counts, remaining, stop } = snapshot;
  const isComplete = remaining === 0 && counts.failed === 0 && counts.done > 0;
  return (
    <section className="stack link-status" aria-label={t('Uploads')}>
      <div className="row">
        {isComplete && notSent === 0 && <CircleCheck className="upload-done" size={28} aria-hidden />}
        <div className="grow">
          <h2 aria-live="polite">{headline(snapshot)}</h2>
          <p className="muted small">{progressText(snapshot)}</p>
        </div>
        {remaining > 0 && stop && <Button onPress={() => queue.resume()}>{t('Resume uploads')}</Button>}
        {remaining > 0 && <Button onPress={() => queue.cancel(items)}>{t('Cancel')}</Button>}
      </div>
      {remaining > 0 && (
        <ProgressBar
          label={t('All uploads')}
          value={snapshot.sentBytes / snapshot.totalBytes}
          danger={stop === 'quota'}
        />
      )}
      {remaining > 0 && !stop && (
        <p className="muted">{t('Keep this page open until the upload has finished.')}</p>
      )}
      {remaining === 0 && notSent > 0 && (
        <Notice tone="warning">
          {t('{count, plural, one {# file was} other {# files were}} not sent.', { count: notSent })}
        </Notice>
      )}
      {isComplete && <p>{t('{owner} can now see what you sent. You can close this page.', { owner })}</p>}
      {stop === 'quota' && (
        <Notice tone="danger">
          {t('The recipient does not have enough storage left. Ask them to make room, then resume.')}
        </Notice>
      )}
      {!stop && counts.reconnecting > 0 && (
        <Notice tone="warning">{t('The server cannot be reached. Uploads continue when it is back.')}</Notice>
      )}
      {counts.failed > 0 && (
        <>
          <Notice tone="danger">
            {t('{count, plural, one {# upload} other {# uploads}} failed', { count: counts.failed })}
          </Notice>
          <Button icon={RotateCw} onPress={() => queue.retry(items)}>
            {t('Retry {count, plural, one {# failed upload} other {# failed uploads}}', {
              count: counts.failed,
            })}
          </Button>
        </>
      )}
      <UploadList queue={queue} items={items} />
    </section>
  );
}
