// Holds files from the phone's share sheet between the service worker and the page that uploads them.

const CACHE = 'holdfast-shared-files';

/** Replaces the files of an earlier share. */
export async function storeSharedFiles(files: File[]) {
  await caches.delete(CACHE);
  const cache = await caches.open(CACHE);
  for (const [index, file] of files.entries()) {
    const query = new URLSearchParams({ name: file.name, modified: String(file.lastModified) });
    await cache.put(`/shared-files/${String(index)}?${query.toString()}`, new Response(file));
  }
}

export async function readSharedFiles(): Promise<File[]> {
  if (!('caches' in globalThis)) return [];
  const cache = await caches.open(CACHE);
  const files = [];
  for (const request of await cache.keys()) {
    const query = new URL(request.url).searchParams;
    const blob = await (await cache.match(request))?.blob();
    const lastModified = Number(query.get('modified'));
    if (blob) files.push(new File([blob], query.get('name') ?? 'shared file', { lastModified }));
  }
  return files;
}

/** Files that were already read stay readable. */
export async function discardSharedFiles() {
  if ('caches' in globalThis) await caches.delete(CACHE);
}
