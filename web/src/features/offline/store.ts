// Copies of files for use without a network. They are kept in Cache Storage, for one user at a time.
import { apiFetch, contentUrl, type Entry } from '../../api';
import { t } from '../../lib/i18n';

const CACHE_PREFIX = 'holdfast-offline:';
const OWNER_KEY = 'holdfast.offline-owner';
const RECORD_HEADER = 'X-Holdfast-Record';

/** Browsers offer both only over HTTPS and on localhost. */
export const offlineSupported = 'serviceWorker' in navigator && 'caches' in globalThis;

export interface FileRef {
  space: string;
  path: string;
}

export interface OfflineFile extends FileRef {
  spaceName: string;
  entry: Entry;
  savedMs: number;
}

function offlineOwner(): string | undefined {
  try {
    return localStorage.getItem(OWNER_KEY) ?? undefined;
  } catch {
    return undefined;
  }
}

async function deleteCaches(except?: string) {
  const names = (await caches.keys()).filter((name) => name.startsWith(CACHE_PREFIX));
  await Promise.all(names.filter((name) => name !== except).map((name) => caches.delete(name)));
}

/** Records who is signed in, and removes the copies of anybody else. */
export async function claimOfflineFiles(user: string) {
  if (!offlineSupported) return;
  localStorage.setItem(OWNER_KEY, user);
  await deleteCaches(CACHE_PREFIX + user);
}

/** Hides the copies until their owner signs in again. */
export function lockOfflineFiles() {
  if (offlineOwner() !== undefined) localStorage.removeItem(OWNER_KEY);
}

export async function deleteOfflineFiles() {
  if (!offlineSupported) return;
  lockOfflineFiles();
  await deleteCaches();
}

async function openCache(): Promise<Cache | undefined> {
  const owner = offlineSupported ? offlineOwner() : undefined;
  return owner === undefined ? undefined : caches.open(CACHE_PREFIX + owner);
}

export const keyOf = ({ space, path }: FileRef) =>
  `/offline-files?${new URLSearchParams({ space, path }).toString()}`;

export async function listOfflineFiles(): Promise<OfflineFile[]> {
  const responses = (await (await openCache())?.matchAll()) ?? [];
  return responses
    .map(({ headers }) => decodeURIComponent(headers.get(RECORD_HEADER) ?? ''))
    .map((record) => JSON.parse(record) as OfflineFile)
    .sort((a, b) => a.entry.name.localeCompare(b.entry.name));
}

/** The blob is backed by the disk. */
export async function readOfflineFile(file: FileRef): Promise<Blob> {
  const response = await (await openCache())?.match(keyOf(file));
  if (!response) throw new Error(t('This file is no longer saved on this device.'));
  return response.blob();
}

export async function removeOfflineFile(file: FileRef) {
  await (await openCache())?.delete(keyOf(file));
}

/** Streams the file to disk. An earlier copy is replaced only by a complete one. */
export async function saveOfflineFile(file: Omit<OfflineFile, 'savedMs'>) {
  const cache = await openCache();
  if (!cache) throw new Error(t('This browser does not allow offline files.'));
  const record = encodeURIComponent(JSON.stringify({ ...file, savedMs: Date.now() }));
  const headers = { [RECORD_HEADER]: record, 'Content-Type': 'application/octet-stream' };
  try {
    const response = await apiFetch(contentUrl({ id: file.space }, file.path), { cache: 'no-store' });
    await cache.put(keyOf(file), new Response(response.body, { headers }));
  } catch (error) {
    if (error instanceof DOMException && error.name === 'QuotaExceededError') {
      throw new Error(t('This device has no room for the file.'), { cause: error });
    }
    if (error instanceof TypeError || error instanceof DOMException) {
      throw new Error(t('The download was interrupted. Try again.'), { cause: error });
    }
    throw error;
  }
}
