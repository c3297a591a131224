import { ChevronDown, ChevronUp, Pause, Play, RotateCw, X } from 'lucide-react';
import { useState, useSyncExternalStore } from 'react';
import { useIsPhone } from '../../lib/hooks';
import { t } from '../../lib/i18n';
import { Button, ConfirmDialog, IconButton, Notice, ProgressBar } from '../../ui';
import { ConflictDialog } from './ConflictDialog';
import { uploadQueue } from './queue';
import type { Snapshot } from './scheduler';
import { progressText } from './texts';
import { UploadList } from './UploadList';
import './uploads.css';

export function UploadPanel() {
  const queue = useSyncExternalStore(uploadQueue.subscribe, uploadQueue.getSnapshot);
  return queue.items.length > 0 ? <Panel queue={queue} /> : null;
}

function Panel({ queue }: { queue: Snapshot }) {
  const { items, counts, remaining, stop } = queue;
  const isPhone = useIsPhone();
  const [expandedByUser, setExpanded] = useState<boolean>();
  const expanded = expandedByUser ?? (!isPhone || counts.failed > 0);
  const [confirming, setConfirming] = useState(false);
  const conflict = items.find(({ state }) => state === 'conflict');

  return (
    <section className="upload-panel" aria-label={t('Uploads')}>
      <div className="upload-header">
        <div className="grow">
          <h2 className="truncate" aria-live="polite">
            {headline(queue)}
          </h2>
          <p className="muted small">{progressText(queue)}</p>
        </div>
        {remaining > 0 && (
          <IconButton
            label={stop ? t('Resume uploads') : t('Pause uploads')}
            icon={stop ? Play : Pause}
            onPress={() => (stop ? uploadQueue.resume() : uploadQueue.pause())}
          />
        )}
        <IconButton
          label={expanded ? t('Hide the list') : t('Show the list')}
          icon={expanded ? ChevronDown : ChevronUp}
          onPress={() => setExpanded(!expanded)}
        />
        <IconButton
          label={remaining > 0 ? t('Cancel all uploads') : t('Close uploads')}
          icon={X}
          onPress={() => (remaining > 0 ? setConfirming(true) : uploadQueue.clear())}
        />
      </div>
      {remaining > 0 && (
        <div className="upload-section">
          <ProgressBar
            label={t('All uploads')}
            value={queue.sentBytes / queue.totalBytes}
            danger={stop === 'quota'}
          />
          {stop === 'quota' && (
            <Notice tone="danger">
              {t(
                'The storage quota is full. Delete files and empty the trash, or ask an administrator for more storage. Then resume. A shared folder uses its owner’s quota, and a team space its group’s. A space can also have a quota of its own.',
              )}
            </Notice>
          )}
          {!stop && queue.throttled && (
            <Notice>
              {t('The server is limiting requests, so uploads are slower. They continue by themselves.')}
            </Notice>
          )}
          {!stop && counts.reconnecting > 0 && (
            <Notice tone="warning">
              {t('The server cannot be reached. Uploads continue when it is back.')}
            </Notice>
          )}
        </div>
      )}
      {expanded && <UploadList queue={uploadQueue} items={items} />}
      {counts.failed > 1 && (
        <div className="upload-section">
          <Button icon={RotateCw} onPress={() => uploadQueue.retry(items)}>
            {t('Retry {count, plural, one {# failed upload} other {# failed uploads}}', {
              count: counts.failed,
            })}
          </Button>
        </div>
      )}
      {conflict && <ConflictDialog key={conflict.id} item={conflict} />}
      {confirming && (
        <ConfirmDialog
          title={t('Cancel the remaining uploads?')}
          confirmLabel={t('Stop uploading')}
          danger
          onClose={() => setConfirming(false)}
          onConfirm={() => {
            uploadQueue.clear();
            return Promise.resolve();
          }}
        >
          {t('Files that are already uploaded stay on the server.')}
        </ConfirmDialog>
      )}
    </section>
  );
}

/** Screen readers announce this, so it has no running figures. */
function headline({ items, counts, remaining, stop }: Snapshot): string {
  if (remaining > 0 && stop) return stop === 'quota' ? t('Storage is full') : t('Uploads paused');
  if (remaining > 0)
    return t('Uploading {count, plural, one {# item} other {# items}}', { count: items.length });
  if (counts.failed > 0)
    return t('{count, plural, one {# upload} other {# uploads}} failed', { count: counts.failed });
  if (counts.done === 0) return t('Nothing was uploaded');
  return t('{count, plural, one {# item} other {# items}} uploaded', { count: counts.done });
}
