// Keeps the copies on this device equal to the server's files.
import { queryOptions } from '@tanstack/react-query';
import { ApiError, errorMessage, queryClient } from '../../api';
import { t } from '../../lib/i18n';
import { displayName, toast } from '../../ui';
import { keptName } from './kept';
import { setStatus } from './status';
import { cacheName, deleteKept, listKept, loadKept, prune, saveTree } from './store';

export const keptQuery = queryOptions({
  queryKey: ['offline-files'],
  queryFn: listKept,
  structuralSharing: false,
});

export const keptChanged = () => queryClient.invalidateQueries(keptQuery);

const running = new Map<string, AbortController>();

export async function removeKept(key: string) {
  await deleteKept(key);
  running.get(key)?.abort();
  await keptChanged();
}

async function update(key: string, signal: AbortSignal) {
  // Opening creates the cache. If it came second, it could bring back what the user has just removed.
  const cache = await caches.open(cacheName(key));
  const old = await loadKept(key);
  if (!old) return;
  // Every page loads this module, but only those who keep files need the rest.
  const [{ download }, { locate, scan }] = await Promise.all([import('./download'), import('./scan')]);
  const found = await locate(old);
  if (!found) {
    await removeKept(key);
    const name = displayName(keptName(old));
    toast(
      t('“{name}” was deleted or is no longer shared with you, so its offline copy was removed.', { name }),
    );
    return;
  }
  const kept = { ...old, ...(await scan(found, old)) };
  await saveTree(cache, kept);
  // Deleted files make room for the new ones.
  await prune(cache, kept);
  try {
    await download(cache, kept, signal, (done) => setStatus(key, { progress: Math.floor(done * 100) / 100 }));
  } finally {
    await prune(cache, kept);
  }
}

/** Updates one kept file or folder. Tabs take turns. */
export async function updateKept(key: string) {
  await navigator.locks.request(cacheName(key), async () => {
    const removed = new AbortController();
    running.set(key, removed);
    let problem: string | undefined;
    try {
      await update(key, removed.signal);
    } catch (error) {
      if (removed.signal.aborted) return;
      // The page says once, for all files, that the server cannot be reached.
      if (!isUnreachable(error)) problem = errorMessage(error);
      throw error;
    } finally {
      running.delete(key);
      await keptChanged();
      setStatus(key, { problem });
    }
  });
}

const isUnreachable = (error: unknown) => error instanceof ApiError && [0, 502, 504].includes(error.status);

/** Updates everything. It fails only if the server cannot be reached. */
export const refreshQuery = queryOptions({
  queryKey: ['offline-refresh'],
  retry: false,
  queryFn: async ({ signal }) => {
    for (const { key } of await listKept()) {
      signal.throwIfAborted();
      await updateKept(key).catch((error: unknown) => {
        if (isUnreachable(error)) throw error;
      });
    }
    return null;
  },
});
