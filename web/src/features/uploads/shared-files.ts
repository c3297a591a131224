// The service worker of release 0.3 put a share into a cache. It still receives the first share after an upgrade.
import type { UploadStore } from './store';

const CACHE = 'holdfast-shared-files';

export async function moveOlderShare(store: UploadStore) {
  if (!('caches' in globalThis) || !(await caches.has(CACHE))) return;
  const cache = await caches.open(CACHE);
  const files = [];
  for (const request of await cache.keys()) {
    const query = new URL(request.url).searchParams;
    const blob = await (await cache.match(request))?.blob();
    const options = { type: blob?.type, lastModified: Number(query.get('modified')) };
    if (blob) files.push(new File([blob], query.get('name') ?? 'shared file', options));
  }
  await store.addShared(files);
  await caches.delete(CACHE);
}
