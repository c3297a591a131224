// Schedules and retries uploads, for the app and for upload links. It lives outside React.
import { ApiError, errorMessage } from '../../api';
import { t } from '../../lib/i18n';
import { joinPath } from '../../lib/paths';
import { CONNECTIONS } from './connections';
import { isFinished, isRunning } from './item';
import type { Batch, Item, ItemState, NewItem, Picked, Resolution } from './item';
import { forgetExpired } from './resume';
import type { Attempt, Outcome } from './transfer';
import { isThrottled } from './transport';

const PUBLISH_MS = 200;
const RATE_WINDOW_MS = 5000;
const MAX_BACKOFF_MS = 30_000;
/** These are retried until the user cancels. */
const TRANSIENT = new Set([0, 408, 429, 502, 503, 504]);
const INTERNAL_ERROR_RETRIES = 3;

/** Why the whole queue stands still. */
export type Stop = 'paused' | 'quota' | 'signed_out';

export interface Snapshot {
  items: readonly Item[];
  counts: Record<ItemState, number>;
  /** Items that are being stored, queued, running or waiting for an answer. */
  remaining: number;
  /** The remaining items that would be lost with the page. */
  unstored: number;
  sentBytes: number;
  totalBytes: number;
  bytesPerSecond: number;
  stop: Stop | undefined;
  throttled: boolean;
}

/** How a queue's items reach the server. */
export interface Protocol {
  transfer: (attempt: Attempt) => Promise<Outcome>;
  /** Frees what the server and the device hold of a cancelled or skipped item. */
  abandon: (item: Item) => void;
  onDone?: (item: Item) => void;
}

export class UploadQueue {
  private readonly protocol: Protocol;
  private user = '';
  private items: Item[] = [];
  /** No item before this index is queued. */
  private next = 0;
  private nextId = 0;
  private stop: Stop | undefined;
  private readonly running = new Map<Item, AbortController>();
  private readonly listeners = new Set<() => void>();
  private samples: { at: number; bytes: number }[] = [];
  private transferred = 0;
  private timer: ReturnType<typeof setTimeout> | undefined;
  private snapshot = this.summarize();

  constructor(protocol: Protocol) {
    this.protocol = protocol;
  }

  readonly subscribe = (listener: () => void) => {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  };

  readonly getSnapshot = () => this.snapshot;

  /** Another user's items are dropped. The same user continues after signing in again. */
  setUser(user: string | undefined) {
    if (user === undefined) {
      this.halt('signed_out');
      return;
    }
    if (user !== this.user) {
      this.user = user;
      this.halt('signed_out');
      this.items = [];
      forgetExpired();
    }
    if (this.stop === 'signed_out') this.resume();
  }

  add(space: string, folder: string, picked: readonly Picked[]) {
    const placed = picked.map(({ path, file }) => ({ space, path: joinPath(folder, path), file }));
    this.addItems(placed, 'queued');
  }

  /** Items in the state `storing` wait for `release`. */
  addItems(added: readonly NewItem[], state: 'storing' | 'queued'): Item[] {
    if (this.items.every(isFinished)) this.clear();
    const batch: Batch = { size: added.length, sawConflict: false };
    const start = { user: this.user, file: undefined, batch, state, sent: 0, failures: 0 };
    const items = added.map((one) => ({ ...start, ...one, id: this.nextId++ }));
    this.items = [...this.items, ...items];
    this.reschedule();
    return items;
  }

  release(item: Item) {
    if (item.state === 'storing') item.state = 'queued';
    // The user learns that a file is not stored before it starts.
    if (item.hasNoRoom) this.publish();
    this.next = 0;
    this.startItems();
    this.publishSoon();
  }

  pause() {
    this.halt('paused');
  }

  resume() {
    this.stop = undefined;
    this.reschedule();
  }

  cancel(items: readonly Item[]) {
    for (const item of items.filter((candidate) => !isFinished(candidate))) {
      item.state = 'cancelled';
      this.running.get(item)?.abort();
      this.protocol.abandon(item);
    }
    const isIdle = this.items.every((item) => isFinished(item) || item.state === 'failed');
    if (this.stop !== 'signed_out' && isIdle) this.stop = undefined;
    this.reschedule();
  }

  retry(items: readonly Item[]) {
    for (const item of items.filter(({ state }) => state === 'failed')) {
      item.state = 'queued';
      item.error = undefined;
    }
    this.reschedule();
  }

  resolve(item: Item, resolution: Resolution, applyToAll: boolean) {
    item.resolution = resolution;
    if (applyToAll) item.batch.resolution = resolution;
    for (const other of applyToAll ? this.items : [item]) {
      if (other.state !== 'conflict' || other.batch !== item.batch) continue;
      other.state = resolution === 'skip' ? 'skipped' : 'queued';
      if (resolution === 'skip') this.protocol.abandon(other);
    }
    this.reschedule();
  }

  /** Cancels what is unfinished and empties the list. */
  clear() {
    this.cancel(this.items);
    this.items = [];
    this.reschedule();
  }

  private halt(reason: Stop) {
    this.stop = reason;
    for (const controller of this.running.values()) controller.abort();
    this.publish();
  }

  private reschedule() {
    this.next = 0;
    this.startItems();
    this.publish();
  }

  private startItems() {
    while (!this.stop && this.running.size < CONNECTIONS) {
      const item = this.items[this.next];
      if (!item) return;
      this.next += 1;
      if (item.state === 'queued') void this.run(item);
    }
  }

  private async run(item: Item) {
    const controller = new AbortController();
    this.running.set(item, controller);
    await this.sendWithRetries(item, controller.signal);
    this.running.delete(item);
    if (isRunning(item)) {
      item.state = 'queued';
      this.next = 0;
    }
    this.startItems();
    this.publishSoon();
  }

  private async sendWithRetries(item: Item, signal: AbortSignal) {
    const onSent = (bytes: number) => {
      this.transferred += bytes;
    };
    const isStopped = () => signal.aborted;
    let internalErrors = 0;
    while (!isStopped()) {
      item.state = 'sending';
      try {
        const outcome = await this.protocol.transfer({ item, signal, onSent });
        if (outcome === 'gone') this.items = this.items.filter((other) => other !== item);
        else if (outcome === 'done' || !signal.aborted) item.state = outcome;
        if (outcome === 'done') this.protocol.onDone?.(item);
        return;
      } catch (error) {
        // An accepted piece resets `failures`, and with it this count.
        if (item.failures === 0) internalErrors = 0;
        if (error instanceof ApiError && error.status === 500) internalErrors += 1;
        item.failures += 1;
        const readable = await isReadable(item.file);
        if (signal.aborted || !this.shouldRetry(item, error, readable, internalErrors)) return;
        item.state = 'reconnecting';
        await backoff(item.failures, signal);
      }
    }
  }

  /** Otherwise fails the item or stops the queue. */
  private shouldRetry(item: Item, error: unknown, readable: boolean, internalErrors: number): boolean {
    const status = error instanceof ApiError ? error.status : undefined;
    if (status === 507 || status === 401) {
      // The server has not kept these bytes. Pieces that it has are counted again on resuming.
      item.sent = 0;
      this.halt(status === 507 ? 'quota' : 'signed_out');
      return false;
    }
    if (readable && status !== undefined) {
      if (TRANSIENT.has(status)) return true;
      if (status === 500 && internalErrors <= INTERNAL_ERROR_RETRIES) return true;
    }
    item.state = 'failed';
    item.error = errorMessage(error);
    if (!readable) item.error = t('The file was changed, moved or cannot be read. Pick it again.');
    return false;
  }

  private publishSoon() {
    this.timer ??= setTimeout(() => {
      this.publish();
    }, PUBLISH_MS);
  }

  private publish() {
    clearTimeout(this.timer);
    this.timer = undefined;
    this.snapshot = this.summarize();
    if (this.snapshot.unstored > 0) addEventListener('beforeunload', warnBeforeUnload);
    else removeEventListener('beforeunload', warnBeforeUnload);
    for (const listener of this.listeners) listener();
    if (this.running.size > 0) this.publishSoon();
  }

  private summarize(): Snapshot {
    const counts: Snapshot['counts'] = {
      storing: 0,
      queued: 0,
      sending: 0,
      reconnecting: 0,
      conflict: 0,
      failed: 0,
      done: 0,
      present: 0,
      skipped: 0,
      cancelled: 0,
    };
    let sentBytes = 0;
    let totalBytes = 0;
    let unstored = 0;
    for (const item of this.items) {
      const { state, file, sent } = item;
      counts[state] += 1;
      const isRemaining = !isFinished(item) && state !== 'failed';
      if (isRemaining && item.key === undefined) unstored += 1;
      if (!file || !(isRemaining || state === 'done')) continue;
      totalBytes += file.size;
      sentBytes += state === 'done' ? file.size : sent;
    }
    return {
      items: this.items,
      counts,
      remaining: counts.storing + counts.queued + counts.sending + counts.reconnecting + counts.conflict,
      unstored,
      sentBytes,
      totalBytes,
      bytesPerSecond: this.measureRate(),
      stop: this.stop,
      throttled: isThrottled(),
    };
  }

  private measureRate(): number {
    const now = { at: performance.now(), bytes: this.transferred };
    this.samples = [...this.samples.filter(({ at }) => at > now.at - RATE_WINDOW_MS), now];
    const first = this.samples[0] ?? now;
    return now.at > first.at ? ((now.bytes - first.bytes) * 1000) / (now.at - first.at) : 0;
  }
}

function warnBeforeUnload(event: BeforeUnloadEvent) {
  event.preventDefault();
}

/** Browsers report a file that changed on disk as a network error; reading a byte tells them apart. */
async function isReadable(file: File | undefined): Promise<boolean> {
  try {
    await file?.slice(0, 1).arrayBuffer();
    return true;
  } catch {
    return false;
  }
}

/** Waits longer after each failure, but no longer than until the network is back. */
function backoff(failures: number, signal: AbortSignal): Promise<void> {
  const delay = Math.min(MAX_BACKOFF_MS, 500 * 2 ** failures) * (0.5 + Math.random() / 2);
  return new Promise((resolve) => {
    const wake = () => {
      clearTimeout(timer);
      removeEventListener('online', wake);
      signal.removeEventListener('abort', wake);
      resolve();
    };
    const timer = setTimeout(wake, delay);
    addEventListener('online', wake);
    signal.addEventListener('abort', wake);
  });
}
