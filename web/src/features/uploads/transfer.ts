// One attempt to upload an item. Repeating an attempt is safe: it first looks at what the server has.
import { isApiError } from '../../api';
import { CONNECTIONS, withConnection } from './connections';
import type { Item } from './item';
import { forget, recall, remember } from './resume';
import * as server from './transport';
import type { OnProgress, Target, Upload } from './transport';

/** Files up to this size go in one request. */
const SINGLE_REQUEST_BYTES = 8 * 1024 * 1024;

/**
 * A server that refuses a body early can look like a lost connection. Creating an upload has no body, so
 * repeated failures go that way and get the real answer.
 */
export const needsPieces = (item: Item, file: File) =>
  file.size > SINGLE_REQUEST_BYTES || (item.failures >= 2 && file.size > 0);

export type Outcome = 'done' | 'skipped' | 'conflict';

export interface Attempt {
  item: Item;
  signal: AbortSignal;
  /** Reports bytes that have just left the browser. */
  onSent: (bytes: number) => void;
}

interface Destination {
  path: string;
  /** The version that the upload replaces. */
  previousVersion: string | undefined;
}

export async function transfer(attempt: Attempt): Promise<Outcome> {
  const { item, signal } = attempt;
  if (!item.file) return createFolder(attempt);
  try {
    return await sendFile(attempt, item.file);
  } catch (error) {
    if (!isApiError(error, 'exists')) throw error;
    // The name is taken: by an earlier attempt whose reply was lost, or by another file.
    if (item.failures === 0) item.unconfirmed = undefined;
    if (await wasCommitted(attempt, item.file)) return 'done';
    if (!(await server.getEntry(item.space, item.path, signal))) throw error;
    item.unconfirmed = undefined;
    item.batch.sawConflict = true;
    abandon(item);
    return sendFile(attempt, item.file);
  }
}

/** Frees the pieces of an unfinished upload. If the request fails, the server expires them. */
export function abandon(item: Item) {
  const saved = recall(item);
  if (!saved) return;
  forget(item);
  server.deleteUpload(saved.id).catch(() => undefined);
}

async function createFolder({ item, signal }: Attempt): Promise<Outcome> {
  try {
    await server.createFolder(item.space, item.path, signal);
  } catch (error) {
    if (!isApiError(error, 'exists')) throw error;
    if ((await server.getEntry(item.space, item.path, signal))?.kind !== 'folder') throw error;
  }
  return 'done';
}

async function sendFile(attempt: Attempt, file: File): Promise<Outcome> {
  const { item, signal } = attempt;
  const saved = recall(item);
  item.unconfirmed ??= saved;
  if (await wasCommitted(attempt, file)) return 'done';

  let upload = saved && (await server.getUpload(saved.id, signal));
  if (!upload) {
    forget(item);
    const inPieces = needsPieces(item, file);
    const destination = await chooseDestination(attempt, inPieces);
    if (typeof destination === 'string') return destination;
    const target: Target = {
      space: item.space,
      path: destination.path,
      modified_ms: modifiedMs(file),
      on_conflict: destination.previousVersion === undefined ? 'fail' : 'replace',
    };
    item.sent = 0;
    item.unconfirmed = destination;
    if (!inPieces) {
      await withConnection(() => server.putFile(target, file, signal, progress(attempt)));
      return 'done';
    }
    upload = await server.createUpload(target, file.size, signal);
    remember(item, { ...destination, id: upload.id, startedMs: Date.now() });
  }
  const { id } = upload;
  await sendPieces(attempt, file, upload, (number, body, onProgress) =>
    server.putPiece(id, number, body, signal, onProgress),
  );
  await server.completeUpload(upload.id, signal);
  forget(item);
  return 'done';
}

const modifiedMs = (file: File) => Math.max(0, Math.floor(file.lastModified));

/** Whether a write whose reply never arrived took effect. */
async function wasCommitted({ item, signal }: Attempt, file: File): Promise<boolean> {
  if (!item.unconfirmed) return false;
  const entry = await server.getEntry(item.space, item.unconfirmed.path, signal);
  const committed =
    entry?.kind === 'file' &&
    entry.version !== item.unconfirmed.previousVersion &&
    entry.bytes === file.size &&
    entry.modified_ms === modifiedMs(file);
  if (committed) abandon(item);
  return committed;
}

async function chooseDestination(
  { item, signal }: Attempt,
  inPieces: boolean,
): Promise<Destination | Outcome> {
  const check = inPieces || item.batch.sawConflict || item.failures > 0;
  item.existing = check ? await server.getEntry(item.space, item.path, signal) : undefined;
  if (!item.existing) return { path: item.path, previousVersion: undefined };
  item.batch.sawConflict = true;
  switch (item.resolution ?? item.batch.resolution) {
    case undefined:
      return 'conflict';
    case 'skip':
      return 'skipped';
    case 'replace':
      if (item.existing.kind === 'folder') return 'conflict';
      return { path: item.path, previousVersion: item.existing.version ?? '' };
    case 'keep_both':
      // The name is chosen here and not by the server, so that a retry knows where to look.
      for (let number = 2; ; number++) {
        const path = numbered(item.path, number);
        if (!(await server.getEntry(item.space, path, signal))) {
          return { path, previousVersion: undefined };
        }
      }
  }
}

/** "a/report.pdf" becomes "a/report (2).pdf". */
function numbered(path: string, number: number): string {
  const dot = path.lastIndexOf('.');
  const end = dot > path.lastIndexOf('/') + 1 ? dot : path.length;
  return `${path.slice(0, end)} (${number})${path.slice(end)}`;
}

/** Turns the running total of one request into increments. */
export function progress({ item, onSent }: Attempt) {
  let reported = 0;
  return (total: number) => {
    item.sent += total - reported;
    onSent(total - reported);
    reported = total;
  };
}

/** Sends the pieces that the server lacks. */
export async function sendPieces(
  attempt: Attempt,
  file: File,
  upload: Pick<Upload, 'piece_bytes' | 'received'>,
  putPiece: (number: number, body: Blob, onProgress: OnProgress) => Promise<unknown>,
) {
  const { item } = attempt;
  const size = upload.piece_bytes;
  const piece = (number: number) => file.slice((number - 1) * size, number * size);
  const received = new Set(upload.received);
  const missing = Array.from({ length: Math.ceil(file.size / size) }, (_, index) => index + 1)
    .filter((number) => !received.has(number))
    .reverse();
  item.sent = upload.received.reduce((sum, number) => sum + piece(number).size, 0);

  // After a failure no new piece starts, but those in flight may still arrive.
  const errors: unknown[] = [];
  const worker = async () => {
    while (errors.length === 0) {
      const number = missing.pop();
      if (number === undefined) return;
      try {
        await withConnection(() => putPiece(number, piece(number), progress(attempt)));
        item.failures = 0;
      } catch (error) {
        errors.push(error);
      }
    }
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, worker));
  if (errors.length > 0) throw errors[0];
}
