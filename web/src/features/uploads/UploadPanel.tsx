import { useQuery } from '@tanstack/react-query';
import { ChevronDown, ChevronUp, Pause, Play, RotateCw, X } from 'lucide-react';
import { useState, useSyncExternalStore } from 'react';
import { useUser } from '../../api';
import { useIsPhone } from '../../lib/hooks';
import { t } from '../../lib/i18n';
import { routes, useLocation } from '../../lib/router';
import { Button, ConfirmDialog, IconButton, LinkButton, Notice, ProgressBar } from '../../ui';
import { ConflictDialog } from './ConflictDialog';
import { dismissInterruption, wasInterrupted } from './interrupted';
import { isFinished } from './item';
import { sharedFilesQuery, uploadQueue } from './queue';
import type { Snapshot } from './scheduler';
import { progressText } from './texts';
import { UploadList } from './UploadList';
import './uploads.css';

export function UploadPanel() {
  const queue = useSyncExternalStore(uploadQueue.subscribe, uploadQueue.getSnapshot);
  const shared = useQuery(sharedFilesQuery(useUser()?.name)).data?.length ?? 0;
  const showsShared = useLocation().pathname !== routes.shareTarget && shared > 0;
  const [showsInterruption, setShowsInterruption] = useState(wasInterrupted);
  if (queue.items.length === 0 && !showsShared && !showsInterruption) return null;
  return (
    <section className="upload-panel" aria-label={t('Uploads')}>
      {showsInterruption && (
        <div className="upload-header" role="alert">
          <p className="grow">
            {t(
              'The app was closed before it had saved all files. Pick them again: it uploads only those that are missing.',
            )}
          </p>
          <IconButton
            label={t('Close')}
            icon={X}
            onPress={() => {
              dismissInterruption();
              setShowsInterruption(false);
            }}
          />
        </div>
      )}
      {showsShared && (
        <div className="upload-header">
          <p className="grow">
            {t('{count, plural, one {# file needs} other {# files need}} a folder to be uploaded to.', {
              count: shared,
            })}
          </p>
          <LinkButton href={routes.shareTarget}>{t('Choose a folder')}</LinkButton>
        </div>
      )}
      {queue.items.length > 0 && <Panel queue={queue} />}
    </section>
  );
}

/** Says whether the remaining files survive the end of the app. */
function StorageNotice({ queue: { items, unstored } }: { queue: Snapshot }) {
  const count = items.filter((item) => item.hasNoRoom && !isFinished(item)).length;
  if (count > 0) {
    return (
      <Notice tone="danger">
        {t(
          'This device has no room to save {count, plural, one {# file} other {# files}}, or the browser does not allow it. Keep the app open until the upload has finished.',
          { count },
        )}
      </Notice>
    );
  }
  return (
    <p className="muted small">
      {unstored > 0
        ? t('Keep this page open until the upload has finished.')
        : t('Saved on this device. If you close the app, uploads continue when you open it again.')}
    </p>
  );
}

function Panel({ queue }: { queue: Snapshot }) {
  const { items, counts, remaining, stop } = queue;
  const isPhone = useIsPhone();
  const [expandedByUser, setExpanded] = useState<boolean>();
  const expanded = expandedByUser ?? (!isPhone || counts.failed > 0);
  const [confirming, setConfirming] = useState(false);
  const [isPostponed, setPostponed] = useState(false);
  const unsent = remaining + counts.failed;
  const conflict = items.find(({ state }) => state === 'conflict');

  return (
    <>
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
          label={unsent > 0 ? t('Cancel all uploads') : t('Close uploads')}
          icon={X}
          onPress={() => (unsent > 0 ? setConfirming(true) : uploadQueue.clear())}
        />
      </div>
      {remaining > 0 && (
        <div className="upload-section">
          <ProgressBar
            label={t('All uploads')}
            value={queue.sentBytes / queue.totalBytes}
            danger={stop === 'quota'}
          />
          <StorageNotice queue={queue} />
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
              {queue.unstored > 0
                ? t('The server cannot be reached. The app keeps trying while it is open.')
                : t('The server cannot be reached. Uploads continue when it is back.')}
            </Notice>
          )}
          {conflict && isPostponed && (
            <Button onPress={() => setPostponed(false)}>
              {t('Decide on {count, plural, one {# name that is} other {# names that are}} in use', {
                count: counts.conflict,
              })}
            </Button>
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
      {conflict && !isPostponed && (
        <ConflictDialog key={conflict.id} item={conflict} onClose={() => setPostponed(true)} />
      )}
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
          {t('Files that are already uploaded stay on the server.')}{' '}
          {t('Photos that you took in this app may exist nowhere else.')}
        </ConfirmDialog>
      )}
    </>
  );
}

/** Screen readers announce this, so it has no running figures. */
function headline({ items, counts, remaining, stop }: Snapshot): string {
  if (counts.storing > 0) return t('Saving on this device');
  if (remaining > 0 && stop) return stop === 'quota' ? t('Storage is full') : t('Uploads paused');
  if (remaining > 0)
    return t('Uploading {count, plural, one {# item} other {# items}}', { count: items.length });
  if (counts.failed > 0)
    return t('{count, plural, one {# upload} other {# uploads}} failed', { count: counts.failed });
  if (counts.done === 0) return counts.present > 0 ? t('Nothing new to upload') : t('Nothing was uploaded');
  return t('{count, plural, one {# item} other {# items}} uploaded', { count: counts.done });
}
