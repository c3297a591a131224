// Remembers unfinished uploads in localStorage, so that picking the same file after a reload resumes it.
import type { Item } from './item';

const PREFIX = 'holdfast.upload:';
const KEEP_MS = 7 * 24 * 3600 * 1000;

export interface Resumable {
  id: string;
  /** Differs from the item's path after "keep both". */
  path: string;
  previousVersion: string | undefined;
  startedMs: number;
}

/** Serves retries in this tab where localStorage is full or blocked. */
const inMemory = new Map<string, Resumable>();

type Key = Pick<Item, 'user' | 'space' | 'path' | 'file' | 'key'>;

/** Two stored files may have one name, size and time. They must not share their pieces. */
const keyOf = ({ user, space, path, file, key }: Key) =>
  PREFIX + JSON.stringify([user, space, path, file?.size, file?.lastModified]) + String(key ?? '');

export function withStorage<T>(action: (storage: Storage) => T): T | undefined {
  try {
    return action(localStorage);
  } catch {
    return undefined;
  }
}

const read = (key: string) =>
  withStorage((storage) => JSON.parse(storage.getItem(key) ?? 'null') as Resumable | null) ?? undefined;

export const recall = (item: Key) => inMemory.get(keyOf(item)) ?? read(keyOf(item));

export function remember(item: Key, upload: Resumable) {
  inMemory.set(keyOf(item), upload);
  withStorage((storage) => {
    storage.setItem(keyOf(item), JSON.stringify(upload));
  });
}

export function forget(item: Key) {
  inMemory.delete(keyOf(item));
  withStorage((storage) => {
    storage.removeItem(keyOf(item));
  });
}

export function forgetExpired() {
  withStorage((storage) => {
    for (const key of Object.keys(storage).filter((name) => name.startsWith(PREFIX))) {
      if ((read(key)?.startedMs ?? 0) < Date.now() - KEEP_MS) storage.removeItem(key);
    }
  });
}

/** Forgets all unfinished uploads, whose keys contain a user's name and paths. */
export function forgetAllUploads(): void {
  inMemory.clear();
  withStorage((storage) => {
    for (const key of Object.keys(storage)) if (key.startsWith(PREFIX)) storage.removeItem(key);
  });
}
