// One attempt to upload an item. Repeating an attempt is safe: it first looks at what the server has.
import { isApiError, type Entry } from '../../api';
import { joinPath, parentPath } from '../../lib/paths';
import { CONNECTIONS, withConnection } from './connections';
import { hasContent } from './content';
import { folderOf, noteUploaded } from './folders';
import type { Item } from './item';
import { forget, recall, remember } from './resume';
import type { Destination } from './store';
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

/** `present`: the server had the content before. `gone`: another tab has sent or cancelled the item. */
export type Outcome = 'done' | 'present' | 'skipped' | 'conflict' | 'gone';

export interface Attempt {
  item: Item;
  signal: AbortSignal;
  /** Reports bytes that have just left the browser. */
  onSent: (bytes: number) => void;
  /** Records where the file is about to go, so that an attempt after a restart knows where to look. */
  beforeWrite?: (destination: Destination) => Promise<void>;
}

export async function transfer(attempt: Attempt): Promise<Outcome> {
  const { item, signal } = attempt;
  const { file } = item;
  if (!file) return createFolder(attempt);
  for (;;) {
    try {
      return await sendFile(attempt, file);
    } catch (error) {
      const tried = item.unconfirmed;
      if (!isApiError(error, 'exists') || !tried || tried.previousVersion !== undefined) throw error;
      if (!(await server.getEntry(item.space, tried.path, signal))) throw error;
      // The name is taken: by an earlier attempt whose reply was lost, or by another file. The next round finds out.
      if (item.failures === 0 && tried.path === item.path && !item.byContent) item.unconfirmed = undefined;
      item.batch.sawConflict = true;
      item.sent = 0;
      void abandon(item);
    }
  }
}

/** Frees the pieces of an unfinished upload. If the request fails, the server expires them. */
export async function abandon(item: Item) {
  const saved = recall(item);
  if (!saved) return;
  forget(item);
  await server.deleteUpload(saved.id).catch(() => undefined);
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
  const found = await findOnServer(attempt, file);
  if (found) {
    void abandon(item);
    return found;
  }

  let upload = saved && item.unconfirmed && (await server.getUpload(saved.id, signal));
  if (!upload) {
    void abandon(item);
    const inPieces = needsPieces(item, file);
    // A retry keeps its name. If the earlier write is still on its way, only one of the two can succeed.
    const destination = item.unconfirmed ?? (await chooseDestination(attempt, file, inPieces));
    if (typeof destination === 'string') return destination;
    const target: Target = {
      space: item.space,
      path: destination.path,
      modified_ms: Math.max(0, Math.floor(file.lastModified)),
      on_conflict: destination.previousVersion === undefined ? 'fail' : 'replace',
    };
    item.sent = 0;
    item.unconfirmed = destination;
    await attempt.beforeWrite?.(destination);
    if (!inPieces) {
      const { entry } = await withConnection(() => server.putFile(target, file, signal, progress(attempt)));
      noteUploaded(item, entry);
      return 'done';
    }
    upload = await server.createUpload(target, file.size, signal);
    remember(item, { ...destination, id: upload.id, startedMs: Date.now() });
  }
  const { id } = upload;
  await sendPieces(attempt, file, upload, (number, body, onProgress) =>
    server.putPiece(id, number, body, signal, onProgress),
  );
  noteUploaded(item, (await server.completeUpload(id, signal)).entry);
  forget(item);
  return 'done';
}

const versionOf = (entry: Entry | undefined) => entry && (entry.version ?? '');

/** Looks for the result of a write whose reply never arrived, and for an earlier copy of a photo. */
async function findOnServer(attempt: Attempt, file: File): Promise<Outcome | undefined> {
  const { item, signal } = attempt;
  if (item.unconfirmed) {
    const { path, previousVersion } = item.unconfirmed;
    const entry = await server.getEntry(item.space, path, signal);
    if (entry && versionOf(entry) !== previousVersion) {
      noteUploaded(item, entry);
      if (await hasContent(attempt, file, path, entry)) return 'done';
      // Another file has taken the place.
      item.unconfirmed = undefined;
      item.batch.sawConflict = true;
    }
  }
  if (!item.byContent) return undefined;
  for (const entry of (await folderOf(item, signal)).withSize(file.size)) {
    if (await hasContent(attempt, file, joinPath(parentPath(item.path), entry.name), entry)) return 'present';
  }
  return undefined;
}

async function chooseDestination(
  attempt: Attempt,
  file: File,
  inPieces: boolean,
): Promise<Destination | Outcome> {
  const { item, signal } = attempt;
  if (item.byContent) return freeName(attempt);
  const check = inPieces || item.batch.sawConflict || item.failures > 0;
  item.existing = check ? await server.getEntry(item.space, item.path, signal) : undefined;
  if (!item.existing) return { path: item.path, previousVersion: undefined };
  item.batch.sawConflict = true;
  const resolution = item.resolution ?? item.batch.resolution;
  if (resolution === 'skip') return 'skipped';
  if (await hasContent(attempt, file, item.path, item.existing)) return 'present';
  if (resolution === 'keep_both') return freeName(attempt, item.existing);
  if (resolution === undefined || item.existing.kind === 'folder') return 'conflict';
  return { path: item.path, previousVersion: versionOf(item.existing) };
}

/** The name is chosen here and not by the server, so that a retry knows where to look. */
async function freeName({ item, signal }: Attempt, existing?: Entry): Promise<Destination> {
  const folder = await folderOf(item, signal);
  if (existing) folder.add(existing);
  return { path: folder.reserve(item.path), previousVersion: undefined };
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
