import { CircleCheck, Download, RotateCw, X } from 'lucide-react';
import { useState } from 'react';
import { formatBytes } from '../../lib/format';
import { t } from '../../lib/i18n';
import { baseName } from '../../lib/paths';
import { ConfirmDialog, Button, displayName, FileIcon, IconButton, Name, ProgressBar } from '../../ui';
import { isFinished, isRunning, type Item, type ItemState } from './item';
import type { UploadQueue } from './scheduler';
import { amountText } from './texts';
import './uploads.css';

const ROWS_PER_PAGE = 50;

const STATE_TEXT: Record<ItemState, string> = {
  storing: t('Saving on this device'),
  queued: t('Waiting'),
  sending: t('Uploading'),
  reconnecting: t('Waiting for the server'),
  conflict: t('The name is in use'),
  failed: t('Failed'),
  done: t('Uploaded'),
  present: t('Already there'),
  skipped: t('Skipped'),
  cancelled: t('Cancelled'),
};

/** The items of a queue, with those that need attention first. */
export function UploadList({ queue, items }: { queue: UploadQueue; items: readonly Item[] }) {
  const [limit, setLimit] = useState(ROWS_PER_PAGE);
  return (
    <div className="upload-list" tabIndex={0}>
      <ul className="list">
        {byUrgency(items)
          .slice(0, limit)
          .map((item) => (
            <Row key={item.id} queue={queue} item={item} />
          ))}
      </ul>
      {items.length > limit && (
        <Button variant="ghost" onPress={() => setLimit(limit + ROWS_PER_PAGE)}>
          {t('Show more ({count, plural, one {# item} other {# items}})', { count: items.length - limit })}
        </Button>
      )}
    </div>
  );
}

function Row({ queue, item }: { queue: UploadQueue; item: Item }) {
  const { file, state, sent } = item;
  const name = baseName(item.path);
  const [isConfirming, setConfirming] = useState(false);
  let status = item.error ?? STATE_TEXT[state];
  if (file && state === 'sending') status = amountText(sent, file.size);
  else if (file && state !== 'failed') status += ` · ${formatBytes(file.size)}`;
  if (item.hasNoRoom && !isFinished(item)) status += ` · ${t('Not saved on this device')}`;
  return (
    <li className="list-row">
      <FileIcon name={name} kind={file ? 'file' : 'folder'} />
      <div className="grow">
        <Name>{name}</Name>
        <p className={state === 'failed' ? 'small upload-error' : 'small muted'}>{status}</p>
        {file && isRunning(item) && <ProgressBar label={displayName(name)} value={sent / file.size} />}
      </div>
      {(state === 'done' || state === 'present') && (
        <CircleCheck className="upload-done" size={18} aria-hidden />
      )}
      {state === 'failed' && file && item.key !== undefined && (
        <IconButton
          label={t('Download {name}', { name: displayName(name) })}
          icon={Download}
          onPress={() => download(file)}
        />
      )}
      {state === 'failed' && (
        <IconButton
          label={t('Retry {name}', { name: displayName(name) })}
          icon={RotateCw}
          onPress={() => queue.retry([item])}
        />
      )}
      {!isFinished(item) && (
        <IconButton
          label={t('Cancel {name}', { name: displayName(name) })}
          icon={X}
          // Only a photo from the camera has no original, and the browser does not say which those are.
          onPress={() => (item.byContent ? setConfirming(true) : queue.cancel([item]))}
        />
      )}
      {isConfirming && !isFinished(item) && (
        <ConfirmDialog
          title={t('Cancel the upload of “{name}”?', { name: displayName(name) })}
          confirmLabel={t('Cancel upload')}
          danger
          onConfirm={() => {
            queue.cancel([item]);
            return Promise.resolve();
          }}
          onClose={() => setConfirming(false)}
        >
          {t('Photos that you took in this app may exist nowhere else.')}
        </ConfirmDialog>
      )}
    </li>
  );
}

/** The stored copy of a file that the server refuses may be the only one. */
function download(file: File) {
  const href = URL.createObjectURL(file);
  Object.assign(document.createElement('a'), { href, download: file.name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

function byUrgency(items: readonly Item[]): Item[] {
  const rank = (item: Item) => (isRunning(item) ? 0 : item.state === 'failed' ? 1 : isFinished(item) ? 3 : 2);
  return [0, 1, 2, 3].flatMap((wanted) => items.filter((item) => rank(item) === wanted));
}
