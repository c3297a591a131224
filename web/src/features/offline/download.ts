// Stores the missing files of a kept tree, with their previews.
import {
  ApiError,
  apiFetch,
  contentUrl,
  errorMessage,
  isApiError,
  pdfPreviewUrl,
  previewDataUrl,
  thumbnailUrl,
  type Entry,
} from '../../api';
import { formatBytes } from '../../lib/format';
import { t } from '../../lib/i18n';
import { displayName } from '../../ui';
import { slots } from '../files/slots';
import { bytesOf, filesOf, incomplete, missingParts, partKey, PARTS, type Kept, type Part } from './kept';
import { deletePart } from './store';

/** A request that moves no bytes for this long counts as a lost connection. A conversion must fit in it. */
const STALL_MS = 120_000;
/** Browsers allow six HTTP/1.1 connections, which uploads and browsing need too. */
const inTurn = slots(2);

const URLS = {
  original: contentUrl,
  pdf: pdfPreviewUrl,
  data: previewDataUrl,
  thumbnail: (space: { id: string }, path: string) => thumbnailUrl(space, path, undefined, 1600),
};

/** After any other refusal, a later attempt can bring the preview. */
const LASTING_REFUSALS = new Set(['unsupported', 'too_large', 'protected', 'damaged']);

class NoRoom extends Error {}

/** The size of previews is unknown until they are made. */
function bytesToDownload({ root, stored }: Pick<Kept, 'root' | 'stored'>): number {
  return bytesOf(filesOf(root).filter(({ node }) => !stored.has(partKey(node.entry, 'original'))));
}

export async function requireRoom(kept: Pick<Kept, 'root' | 'stored'>) {
  const { quota = Infinity, usage = 0 } = await navigator.storage.estimate();
  const [needed, free] = [bytesToDownload(kept), Math.max(0, quota - usage)];
  if (needed <= free) return;
  throw new NoRoom(
    t(
      'This needs {needed}, and this device has room for {free}. Remove other offline files, or keep a smaller folder.',
      {
        needed: formatBytes(needed),
        free: formatBytes(free),
      },
    ),
  );
}

interface Transfer {
  url: string;
  /** The expected length, if it is known. */
  bytes?: number;
  signal: AbortSignal;
  onBytes: (bytes: number) => void;
}

/** Streams a response to disk. The cache keeps nothing of a response that breaks off. */
async function store(cache: Cache, key: string, { url, bytes, signal, onBytes }: Transfer) {
  const stalled = new AbortController();
  const watch = () => setTimeout(() => stalled.abort(), STALL_MS);
  let timer = watch();
  let received = 0;
  const differs = () => bytes !== undefined && received !== bytes;
  const counter = new TransformStream<Uint8Array, Uint8Array>({
    transform(chunk, output) {
      clearTimeout(timer);
      timer = watch();
      received += chunk.length;
      onBytes(chunk.length);
      output.enqueue(chunk);
    },
    flush(output) {
      // The file was replaced since it was listed.
      if (differs()) output.error(new TypeError('unexpected length'));
    },
  });
  try {
    const { body } = await apiFetch(url, {
      cache: 'no-store',
      signal: AbortSignal.any([signal, stalled.signal]),
    });
    await cache.put(key, new Response(body?.pipeThrough(counter)));
  } catch (error) {
    if (error instanceof ApiError) throw error;
    if (error instanceof DOMException && error.name === 'QuotaExceededError') {
      throw new NoRoom(t('This device has no room for the file.'), { cause: error });
    }
    throw new Error(t('The download was interrupted. Try again.'), { cause: error });
  } finally {
    clearTimeout(timer);
  }
}

/** Whether the other files would fail in the same way. */
const stopsAll = (error: unknown) =>
  error instanceof NoRoom || (error instanceof ApiError && (error.retryable || error.status === 401));

/** Goes on after a file that fails, and then throws its error. `onProgress` gets a number from 0 to 1. */
export async function download(
  cache: Cache,
  kept: Kept,
  signal: AbortSignal,
  onProgress: (done: number) => void,
) {
  const files = incomplete(kept, kept.root, kept.path);
  if (files.length === 0) return;
  await requireRoom(kept);
  // Each file counts as one more byte, for empty files and those that lack only a preview.
  const total = bytesToDownload(kept) + files.length;
  let done = 0;
  const advance = (bytes: number) => onProgress((done += bytes) / total);
  advance(0);

  async function savePart(entry: Entry, path: string, part: Part) {
    const key = partKey(entry, part);
    const url = URLS[part]({ id: kept.space }, path);
    if (part === 'original') {
      await store(cache, key, { url, signal, bytes: entry.bytes, onBytes: advance });
    } else {
      await store(cache, key, { url, signal, onBytes: () => undefined }).catch((error: unknown) => {
        if (!(error instanceof ApiError && LASTING_REFUSALS.has(error.code))) throw error;
        // The file has no such preview online either.
        return cache.put(key, new Response(null, { status: 204 }));
      });
    }
    kept.stored.add(key);
  }

  const stop = new AbortController();
  let failure: Error | undefined;
  const save = async ({ node: { entry, older }, path }: (typeof files)[number]) => {
    try {
      for (const part of missingParts(kept, entry)) await savePart(entry, path, part);
      advance(1);
    } catch (error) {
      if (isApiError(error, 'denied')) {
        for (const state of [entry, older ?? entry])
          for (const part of PARTS) await deletePart(cache, kept, partKey(state, part));
      }
      if (stopsAll(error)) stop.abort(error);
      const message = errorMessage(error);
      failure ??= new Error(kept.root.children ? `${displayName(entry.name)}: ${message}` : message);
    }
  };
  const either = AbortSignal.any([signal, stop.signal]);
  await Promise.allSettled(files.map((file) => inTurn(either, () => save(file))));
  either.throwIfAborted();
  if (failure) throw failure;
}
