// Finds out whether the server has a file's bytes. A name, a size and a time are only hints.
import { ApiError, apiFetch, offlineError, type Entry } from '../../api';
import { withBase } from '../../lib/base';
import type { Attempt } from './transfer';
import { getDigest } from './transport';

const BLOCK_BYTES = 4 * 1024 * 1024;
/** The server reads the whole file before it answers. For a larger one, the request could time out forever. */
const COMPARED_BYTES_MAX = 4e9;
/** The file is gone, is a folder now, or may not be read. */
const NO_EVIDENCE = new Set([400, 403, 404, 409]);

const digests = new WeakMap<File | Entry, string>();

/** Whether the file at `path` has the bytes of `file` now. `entry` is what was last seen there. */
export async function hasContent({ item, signal }: Attempt, file: File, path: string, entry: Entry) {
  if (entry.kind !== 'file' || entry.bytes !== file.size || file.size > COMPARED_BYTES_MAX) return false;
  try {
    // Browsers have no hash functions over plain HTTP.
    if (!isSecureContext) return await equalsDownload(file, item.space, path, signal);
    const own = digests.get(file) ?? (await digestOf(file, signal));
    digests.set(file, own);
    // An earlier answer can rule a file out. Only a new one shows that the server still has it.
    if ((digests.get(entry) ?? own) !== own) return false;
    const { digest } = await getDigest(item.space, path, signal);
    digests.set(entry, digest);
    return digest === own;
  } catch (error) {
    if (error instanceof ApiError && NO_EVIDENCE.has(error.status)) return false;
    throw error;
  }
}

/** SHA-256 over the SHA-256 hashes of the file's blocks, as /content/digest defines it. */
async function digestOf(file: File, signal: AbortSignal): Promise<string> {
  const hash = async (blob: Blob) => crypto.subtle.digest('SHA-256', await blob.arrayBuffer());
  const hashes = [];
  for (let start = 0; start < file.size; start += BLOCK_BYTES) {
    signal.throwIfAborted();
    hashes.push(await hash(file.slice(start, start + BLOCK_BYTES)));
  }
  const digest = new Uint8Array(await hash(new Blob(hashes)));
  return Array.from(digest, (byte) => byte.toString(16).padStart(2, '0')).join('');
}

async function equalsDownload(file: File, space: string, path: string, signal: AbortSignal) {
  const url = withBase(`/api/v1/content?${new URLSearchParams({ space, path }).toString()}`);
  const reader = (await apiFetch(url, { signal, cache: 'no-store' })).body?.getReader();
  for (let offset = 0; ;) {
    const part = await reader?.read().catch(() => Promise.reject(offlineError()));
    if (!part?.value) return offset === file.size;
    const own = new Uint8Array(await file.slice(offset, offset + part.value.length).arrayBuffer());
    if (part.value.some((byte, index) => byte !== own[index])) {
      await reader?.cancel().catch(() => undefined);
      return false;
    }
    offset += own.length;
  }
}
