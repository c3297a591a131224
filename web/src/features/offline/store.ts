// Copies for use without a network. They are in Cache Storage, for one user at a time.
//
// Each kept file or folder has a cache, named after the user and its key, with its tree and the parts of its files.
// Earlier releases had one cache for the user, with a response for each file. Such a response is read where it is,
// and its URL serves as the key.
import type { Entry } from '../../api';
import { t } from '../../lib/i18n';
import { filesOf, partKey, partPath, PARTS, readable, type Kept, type Part, type Tree } from './kept';
import { recall } from './remembered';

const CACHE_PREFIX = 'holdfast-offline:';
const OWNER_KEY = 'holdfast.offline-owner';
const TREE_URL = '/offline/tree';
const LEGACY_PATH = '/offline-files';
const LEGACY_HEADER = 'X-Holdfast-Record';

/** Browsers offer both only over HTTPS and on localhost. */
export const offlineSupported = 'serviceWorker' in navigator && 'caches' in globalThis;

function offlineOwner(): string | undefined {
  try {
    const owner = localStorage.getItem(OWNER_KEY) ?? undefined;
    // Somebody else can be signed in a moment before `claimOfflineFiles` runs.
    return (recall()?.user.name ?? owner) === owner ? owner : undefined;
  } catch {
    return undefined;
  }
}

async function deleteCaches(exceptUser?: string) {
  const own = exceptUser && `${CACHE_PREFIX}${exceptUser}/`;
  const names = (await caches.keys()).filter((name) => name.startsWith(CACHE_PREFIX));
  const others = names.filter((name) => !own || !`${name}/`.startsWith(own));
  await Promise.all(others.map((name) => caches.delete(name)));
}

/** Records who is signed in, and removes the copies of anybody else. */
export async function claimOfflineFiles(user: string) {
  if (!offlineSupported) return;
  localStorage.setItem(OWNER_KEY, user);
  await deleteCaches(user);
}

/** Hides the copies until their owner signs in again. */
export function lockOfflineFiles() {
  try {
    localStorage.removeItem(OWNER_KEY);
  } catch {
    // Storage is blocked, so there are no copies.
  }
}

export async function deleteOfflineFiles() {
  if (!offlineSupported) return;
  lockOfflineFiles();
  await deleteCaches();
}

/** Without a key, it names the cache of earlier releases. */
export function cacheName(key = ''): string {
  const owner = offlineOwner();
  if (owner === undefined) throw new Error(t('This browser does not allow offline files.'));
  return CACHE_PREFIX + owner + key;
}

const legacyCache = async () => ((await caches.has(cacheName())) ? caches.open(cacheName()) : undefined);

async function legacyCopy(key: string) {
  const response = await caches.match(key, { cacheName: cacheName() });
  if (!response) return undefined;
  const record = decodeURIComponent(response.headers.get(LEGACY_HEADER) ?? '');
  const { entry, ...place } = JSON.parse(record) as Omit<Tree, 'root'> & { entry: Entry };
  return { response, part: partKey(entry, 'original'), tree: { ...place, root: { entry } } };
}

async function keysOf(cache: Cache | undefined, path: string): Promise<string[]> {
  return ((await cache?.keys(path, { ignoreSearch: true })) ?? []).map(({ url }) =>
    url.slice(location.origin.length),
  );
}

export async function loadKept(key: string): Promise<Kept | undefined> {
  const legacy = await legacyCopy(key);
  const saved = await caches.match(TREE_URL, { cacheName: cacheName(key) });
  const tree = saved ? ((await saved.json()) as Tree) : legacy?.tree;
  if (!tree) return undefined;
  const cache = saved && (await caches.open(cacheName(key)));
  // One kind of part at a time, because Chromium limits the number of keys in one answer.
  const stored = new Set((await Promise.all(PARTS.map((part) => keysOf(cache, partPath(part))))).flat());
  if (legacy) stored.add(legacy.part);
  return { ...tree, key, stored };
}

export async function listKept(): Promise<Kept[]> {
  if (!offlineSupported || offlineOwner() === undefined) return [];
  const prefix = cacheName();
  const names = (await caches.keys()).filter((name) => name.startsWith(`${prefix}/`));
  const keys = new Set([
    ...names.map((name) => name.slice(prefix.length)),
    ...(await keysOf(await legacyCache(), LEGACY_PATH)),
  ]);
  return (await Promise.all([...keys].map(loadKept))).filter((kept) => kept !== undefined);
}

export function saveTree(cache: Cache, { space, spaceName, path, root }: Tree) {
  return cache.put(TREE_URL, new Response(JSON.stringify({ space, spaceName, path, root })));
}

/** The blob is backed by the disk. A preview that the server refused is stored with the status 204. */
export async function readPart(key: string, entry: Entry, part: Part): Promise<Blob | undefined> {
  const url = partKey(entry, part);
  const response = await caches.match(url, { cacheName: cacheName(key) });
  if (response) return response.status === 204 ? undefined : response.blob();
  const legacy = await legacyCopy(key);
  return legacy?.part === url ? legacy.response.blob() : undefined;
}

/** Deletes the copies of files that have left the tree, or that a complete newer copy has replaced. */
export async function prune(cache: Cache, kept: Kept) {
  const entries = filesOf(kept.root).flatMap(({ node }) => [node.entry, readable(kept, node) ?? node.entry]);
  const used = new Set(entries.flatMap((entry) => PARTS.map((part) => partKey(entry, part))));
  for (const url of kept.stored) if (!used.has(url)) await deletePart(cache, kept, url);
}

export async function deletePart(cache: Cache, kept: Kept, url: string) {
  kept.stored.delete(url);
  await cache.delete(url);
  if ((await legacyCopy(kept.key))?.part === url) await (await legacyCache())?.delete(kept.key);
}

/** A download that has the cache open cannot bring it back. */
export async function deleteKept(key: string) {
  await (await legacyCache())?.delete(key);
  await caches.delete(cacheName(key));
}
