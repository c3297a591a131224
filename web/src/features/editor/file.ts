// Loads a file, and saves it without overwriting a change that the user has not seen.
import {
  api,
  ApiError,
  apiFetch,
  contentUrl,
  isApiError,
  offlineError,
  previewDataUrl,
  spaceChanged,
  unwrap,
  type Entry,
  type Space,
} from '../../api';
import { formatBytes } from '../../lib/format';
import { t } from '../../lib/i18n';
import { queryString } from '../../lib/query-string';
import { withBase } from '../../lib/base';
import { fetchEncoding } from '../preview/converted';
import { chosenEncodings, decodeText, type Decoded } from '../preview/decode';
import { EDITABLE_BYTES } from '../preview/kind';
import type { Draft } from './drafts';

type Bytes = Uint8Array<ArrayBuffer>;

/** The file that the text is based on. A new file has no id and no version. */
export interface Base {
  path: string;
  id?: string;
  version?: string;
}

export interface Found {
  path: string;
  entry: Entry;
}

export type Outcome =
  | { kind: 'saved'; file: Found }
  /** The file has other content now, or the new file's name is taken. */
  | { kind: 'conflict'; file: Found }
  | { kind: 'gone' };

export const baseOf = ({ path, entry }: Found): Base => ({ path, id: entry.id, version: entry.version });

function ifMissing(error: unknown): undefined {
  if (!isApiError(error, 'not_found')) throw error;
  return undefined;
}

/** Follows a file that was renamed or moved within the space. Otherwise it finds the file that has its name now. */
async function locate(space: Space, { path, id }: Base): Promise<Found | undefined> {
  const query = { space: space.id, path };
  const entry = await unwrap(api.GET('/api/v1/files/entry', { params: { query } })).catch(ifMissing);
  if (id !== undefined && entry?.id !== id) {
    const moved = await unwrap(api.GET('/api/v1/files/by-id', { params: { query: { id } } })).catch(
      ifMissing,
    );
    if (moved?.space === space.id) return moved;
  }
  return entry && { path, entry };
}

async function read(space: Space, { path, entry }: Found, signal?: AbortSignal): Promise<Bytes> {
  if (entry.kind !== 'file') throw new Error(t('A folder has this name.'));
  if (entry.bytes > EDITABLE_BYTES) {
    throw new Error(t('Only files up to {size} can be edited here.', { size: formatBytes(EDITABLE_BYTES) }));
  }
  const response = await apiFetch(contentUrl(space, path, entry.version), { signal });
  return new Uint8Array(await response.arrayBuffer());
}

export interface Loaded {
  base: Base;
  /** Absent for a new file. */
  bytes?: Bytes;
  decoded: Decoded;
}

/** Loads the current version, or fails with the reason why it cannot be edited. */
export async function load(space: Space, base: Base, signal?: AbortSignal, draft?: Draft): Promise<Loaded> {
  const file = await locate(space, base);
  if (!file) throw new Error(t('The file was deleted or moved.'));
  const bytes = await read(space, file, signal);
  // Another guess than the draft's would change its text on saving.
  const encoding = draft?.base.version === file.entry.version ? draft?.encoding : undefined;
  // The viewer's choice only replaces a guess, because the file may have become Unicode since.
  const chosen = chosenEncodings.get(contentUrl(space, file.path));
  const guess = async () =>
    chosen ?? (await fetchEncoding(previewDataUrl(space, file.path, file.entry.version), signal));
  const decoded = await decodeText(bytes, { encoding, guess, languages: chosen ? [] : undefined });
  if (!decoded) throw new Error(t('This is not a text file.'));
  if (!decoded.isClean) throw new Error(t('Some characters cannot be read, and saving would damage them.'));
  return { base: baseOf(file), bytes, decoded };
}

/** A connection that hangs must not keep the editor from saving again. */
const SAVE_TIMEOUT_MS = 120_000;

async function put(space: Space, path: string, body: Bytes, condition: Record<string, string | undefined>) {
  const url = withBase(`/api/v1/content${queryString({ space: space.id, path, ...condition })}`);
  const headers = { 'Content-Type': 'application/octet-stream' };
  try {
    const response = await apiFetch(url, {
      method: 'PUT',
      body,
      headers,
      signal: AbortSignal.timeout(SAVE_TIMEOUT_MS),
    });
    return (await response.json()) as Found;
  } catch (error) {
    throw error instanceof ApiError ? error : offlineError();
  } finally {
    spaceChanged(space);
  }
}

/** Saves under the file's name if that is free, and under a name such as "notes (2).txt" otherwise. */
export async function saveCopy(space: Space, path: string, body: Bytes): Promise<Outcome> {
  return { kind: 'saved', file: await put(space, path, body, { on_conflict: 'keep_both' }) };
}

const equal = (a: Bytes, b: Bytes) => a.length === b.length && a.every((byte, index) => byte === b[index]);

/** After this many, the file keeps changing, and the user decides. */
const ATTEMPTS = 3;

/**
 * `known` holds contents that may be replaced without asking: the one that was loaded, and those of saves whose answer
 * was lost.
 */
export async function save(space: Space, from: Base, body: Bytes, known: Bytes[]): Promise<Outcome> {
  let base = from;
  for (let attempt = 1; ; attempt += 1) {
    let refusal: unknown;
    try {
      return { kind: 'saved', file: await put(space, base.path, body, { if_version: base.version }) };
    } catch (error) {
      if (!['conflict', 'exists', 'not_found'].some((code) => isApiError(error, code))) throw error;
      refusal = error;
    }
    const file = await locate(space, base);
    if (!file && base.version === undefined) throw refusal;
    if (!file) return { kind: 'gone' };
    const { kind, bytes, version } = file.entry;
    // The server refused for another reason, as gateways of earlier releases do.
    if (file.path === base.path && kind === 'file' && version === base.version) throw refusal;
    const isComparable =
      kind === 'file' && bytes <= EDITABLE_BYTES && [body, ...known].some(({ length }) => length === bytes);
    const current = isComparable ? await read(space, file) : undefined;
    if (current && equal(current, body)) return { kind: 'saved', file };
    if (!current || attempt === ATTEMPTS || !known.some((other) => equal(other, current))) {
      return { kind: 'conflict', file };
    }
    base = baseOf(file);
  }
}
