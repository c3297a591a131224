import { ChevronDown, ChevronUp, CircleCheck, Pause, Play, RotateCw, X } from 'lucide-react';
import { useState, useSyncExternalStore } from 'react';
import { formatBytes, formatCount } from '../../lib/format';
import { useIsPhone } from '../../lib/hooks';
import { baseName } from '../../lib/paths';
import {
  Button,
  ConfirmDialog,
  displayName,
  FileIcon,
  IconButton,
  Name,
  Notice,
  ProgressBar,
} from '../../ui';
import { ConflictDialog } from './ConflictDialog';
import { isFinished, isRunning, type Item, type ItemState } from './item';
import { uploadQueue, type Snapshot } from './queue';
import './uploads.css';

const ROWS_PER_PAGE = 50;

const STATE_TEXT: Record<ItemState, string> = {
  queued: 'Waiting',
  sending: 'Uploading',
  reconnecting: 'Waiting for the server',
  conflict: 'The name is in use',
  failed: 'Failed',
  done: 'Uploaded',
  skipped: 'Skipped',
  cancelled: 'Cancelled',
};

export function UploadPanel() {
  const queue = useSyncExternalStore(uploadQueue.subscribe, uploadQueue.getSnapshot);
  return queue.items.length > 0 ? <Panel queue={queue} /> : null;
}

function Panel({ queue }: { queue: Snapshot }) {
  const { items, counts, remaining, stop } = queue;
  const isPhone = useIsPhone();
  const [expandedByUser, setExpanded] = useState<boolean>();
  const expanded = expandedByUser ?? (!isPhone || counts.failed > 0);
  const [limit, setLimit] = useState(ROWS_PER_PAGE);
  const [confirming, setConfirming] = useState(false);
  const conflict = items.find(({ state }) => state === 'conflict');

  return (
    <section className="upload-panel" aria-label="Uploads">
      <div className="upload-header">
        <div className="grow">
          <h2 className="truncate" aria-live="polite">
            {headline(queue)}
          </h2>
          <p className="muted small">{details(queue)}</p>
        </div>
        {remaining > 0 && (
          <IconButton
            label={stop ? 'Resume uploads' : 'Pause uploads'}
            icon={stop ? Play : Pause}
            onPress={() => (stop ? uploadQueue.resume() : uploadQueue.pause())}
          />
        )}
        <IconButton
          label={expanded ? 'Hide the list' : 'Show the list'}
          icon={expanded ? ChevronDown : ChevronUp}
          onPress={() => setExpanded(!expanded)}
        />
        <IconButton
          label={remaining > 0 ? 'Cancel all uploads' : 'Close uploads'}
          icon={X}
          onPress={() => (remaining > 0 ? setConfirming(true) : uploadQueue.clear())}
        />
      </div>
      {remaining > 0 && (
        <div className="upload-section">
          <ProgressBar
            label="All uploads"
            value={queue.sentBytes / queue.totalBytes}
            danger={stop === 'quota'}
          />
          {stop === 'quota' && (
            <Notice tone="danger">
              The storage quota is full. Delete files and empty the trash, or ask an administrator for more
              storage. Then resume. A shared folder uses its owner’s quota, and a team space its group’s. A
              space can also have a quota of its own.
            </Notice>
          )}
          {!stop && queue.throttled && (
            <Notice>
              The server is limiting requests, so uploads are slower. They continue by themselves.
            </Notice>
          )}
          {!stop && counts.reconnecting > 0 && (
            <Notice tone="warning">The server cannot be reached. Uploads continue when it is back.</Notice>
          )}
        </div>
      )}
      {expanded && (
        <div className="upload-list" tabIndex={0}>
          <ul className="list">
            {byUrgency(items)
              .slice(0, limit)
              .map((item) => (
                <Row key={item.id} item={item} />
              ))}
          </ul>
          {items.length > limit && (
            <Button variant="ghost" onPress={() => setLimit(limit + ROWS_PER_PAGE)}>
              Show more ({formatCount(items.length - limit, 'item')})
            </Button>
          )}
        </div>
      )}
      {counts.failed > 1 && (
        <div className="upload-section">
          <Button icon={RotateCw} onPress={() => uploadQueue.retry(items)}>
            Retry {formatCount(counts.failed, 'failed upload')}
          </Button>
        </div>
      )}
      {conflict && <ConflictDialog key={conflict.id} item={conflict} />}
      {confirming && (
        <ConfirmDialog
          title="Cancel the remaining uploads?"
          confirmLabel="Stop uploading"
          danger
          onClose={() => setConfirming(false)}
          onConfirm={() => {
            uploadQueue.clear();
            return Promise.resolve();
          }}
        >
          Files that are already uploaded stay on the server.
        </ConfirmDialog>
      )}
    </section>
  );
}

function Row({ item }: { item: Item }) {
  const { file, state, sent } = item;
  const name = baseName(item.path);
  let status = item.error ?? STATE_TEXT[state];
  if (file && state === 'sending') status = `${formatBytes(sent)} of ${formatBytes(file.size)}`;
  else if (file && state !== 'failed') status += ` · ${formatBytes(file.size)}`;
  return (
    <li className="list-row">
      <FileIcon name={name} kind={file ? 'file' : 'folder'} />
      <div className="grow">
        <Name>{name}</Name>
        <p className={state === 'failed' ? 'small upload-error' : 'small muted'}>{status}</p>
      </div>
      {state === 'done' && <CircleCheck className="upload-done" size={18} aria-hidden />}
      {state === 'failed' && (
        <IconButton
          label={`Retry ${displayName(name)}`}
          icon={RotateCw}
          onPress={() => uploadQueue.retry([item])}
        />
      )}
      {!isFinished(item) && (
        <IconButton
          label={`Cancel ${displayName(name)}`}
          icon={X}
          onPress={() => uploadQueue.cancel([item])}
        />
      )}
    </li>
  );
}

function byUrgency(items: readonly Item[]): Item[] {
  const rank = (item: Item) => (isRunning(item) ? 0 : item.state === 'failed' ? 1 : isFinished(item) ? 3 : 2);
  return [0, 1, 2, 3].flatMap((wanted) => items.filter((item) => rank(item) === wanted));
}

/** Screen readers announce this, so it has no running figures. */
function headline({ items, counts, remaining, stop }: Snapshot): string {
  if (remaining > 0 && stop) return stop === 'quota' ? 'Storage is full' : 'Uploads paused';
  if (remaining > 0) return `Uploading ${formatCount(items.length, 'item')}`;
  if (counts.failed > 0) return `${formatCount(counts.failed, 'upload')} failed`;
  return counts.done > 0 ? `${formatCount(counts.done, 'item')} uploaded` : 'Nothing was uploaded';
}

function details({ counts, remaining, stop, sentBytes, totalBytes, bytesPerSecond }: Snapshot): string {
  if (remaining === 0) {
    const others = (['skipped', 'cancelled'] as const).filter((state) => counts[state] > 0);
    return [formatBytes(sentBytes), ...others.map((state) => `${counts[state]} ${state}`)].join(' · ');
  }
  const amount = `${formatBytes(sentBytes)} of ${formatBytes(totalBytes)}`;
  if (stop || bytesPerSecond < 1) return amount;
  return `${amount} · ${formatBytes(bytesPerSecond)}/s · ${timeLeft((totalBytes - sentBytes) / bytesPerSecond)}`;
}

function timeLeft(seconds: number): string {
  if (seconds < 60) return `${Math.max(1, Math.ceil(seconds))} s left`;
  return seconds < 5400 ? `${Math.round(seconds / 60)} min left` : `${Math.round(seconds / 3600)} h left`;
}
