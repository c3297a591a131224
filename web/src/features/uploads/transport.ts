// The HTTP requests of uploads. They use XMLHttpRequest because fetch reports no upload progress.
import {
  ApiError,
  CSRF_HEADER,
  offlineError,
  replyError,
  sleep,
  throttleDelayMs,
  type Entry,
  type Schemas,
  type Session,
} from '../../api';
import { withBase } from '../../lib/base';
import { t } from '../../lib/i18n';

type Found = Schemas['Found'];
export type Upload = Schemas['Upload'];

/** A request that moves no bytes for this long counts as a lost connection. */
const STALL_MS = 120_000;

export interface Target {
  space: string;
  path: string;
  modified_ms: number;
  on_conflict: 'fail' | 'replace';
}

export type OnProgress = (sent: number) => void;

interface Options {
  headers?: Record<string, string>;
  body?: Blob | object;
  signal?: AbortSignal;
  onProgress?: OnProgress;
}

function errorFrom(xhr: XMLHttpRequest): ApiError {
  if (xhr.status === 413 && !xhr.response) {
    return new ApiError(
      413,
      'too_large',
      t('A proxy in front of the server refused a request of this size.'),
    );
  }
  return replyError(xhr.status, xhr.response);
}

/** Keeps the notice about throttling from flickering between two refusals. */
const THROTTLE_NOTICE_MS = 2000;
let throttledUntil = 0;

/** Whether uploads are waiting for a request limit. */
export const isThrottled = () => Date.now() < throttledUntil;

/**
 * Repeats a throttled request until it is cancelled. Repeating the whole transfer would not do: it starts with
 * several requests, which a low limit never allows in a row.
 */
export async function uploadRequest<T>(method: string, url: string, options: Options): Promise<T> {
  for (;;) {
    const xhr = await send(method, url, options);
    if (xhr.status < 300) return xhr.response as T;
    const delay = throttleDelayMs(xhr.status, xhr.getResponseHeader('Retry-After'), xhr.response);
    if (delay === undefined) throw errorFrom(xhr);
    options.onProgress?.(0);
    throttledUntil = Date.now() + delay + THROTTLE_NOTICE_MS;
    await sleep(delay, options.signal);
  }
}

function send(method: string, url: string, options: Options): Promise<XMLHttpRequest> {
  const { headers = {}, body, signal, onProgress } = options;
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const xhr = new XMLHttpRequest();
    const abort = () => {
      xhr.abort();
    };
    let watchdog = setTimeout(abort, STALL_MS);
    xhr.open(method, url);
    xhr.responseType = 'json';
    for (const [name, value] of Object.entries(headers)) xhr.setRequestHeader(name, value);
    xhr.upload.onprogress = (event) => {
      clearTimeout(watchdog);
      watchdog = setTimeout(abort, STALL_MS);
      onProgress?.(event.loaded);
    };
    xhr.onloadend = () => {
      clearTimeout(watchdog);
      signal?.removeEventListener('abort', abort);
      if (xhr.status === 0) reject(offlineError());
      else resolve(xhr);
    };
    signal?.addEventListener('abort', abort);
    if (body instanceof Blob) {
      xhr.setRequestHeader('Content-Type', 'application/octet-stream');
      xhr.send(body);
    } else if (body) {
      xhr.setRequestHeader('Content-Type', 'application/json');
      xhr.send(JSON.stringify(body));
    } else {
      xhr.send();
    }
  });
}

function request<T>(method: string, route: string, options: Options & { query?: object }): Promise<T> {
  const { query } = options;
  const search = new URLSearchParams(Object.entries(query ?? {}).map(([k, v]) => [k, String(v)]));
  const url = withBase(`/api/v1${route}${query ? `?${search.toString()}` : ''}`);
  return uploadRequest<T>(method, url, { ...options, headers: CSRF_HEADER });
}

async function unlessMissing<T>(reply: Promise<T>): Promise<T | undefined> {
  try {
    return await reply;
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return undefined;
    throw error;
  }
}

export const getEntry = (space: string, path: string, signal: AbortSignal) =>
  unlessMissing(request<Entry>('GET', '/files/entry', { query: { space, path }, signal }));

export const findById = (id: string, signal: AbortSignal) =>
  unlessMissing(request<Schemas['Located']>('GET', '/files/by-id', { query: { id }, signal }));

export const getSession = (signal: AbortSignal) => request<Session>('GET', '/session', { signal });

export const getDigest = (space: string, path: string, signal: AbortSignal) =>
  request<{ digest: string }>('GET', '/content/digest', { query: { space, path }, signal });

export function listFolder(space: string, path: string, after: string | undefined, signal: AbortSignal) {
  const query = { space, path, limit: 10_000, ...(after && { after }) };
  return unlessMissing(request<{ entries: Entry[]; next?: string }>('GET', '/files', { query, signal }));
}

export const createFolder = (space: string, path: string, signal: AbortSignal) =>
  request<Entry>('POST', '/files/folder', { body: { space, path }, signal });

export const putFile = (query: Target, body: Blob, signal: AbortSignal, onProgress: OnProgress) =>
  request<Found>('PUT', '/content', { query, body, signal, onProgress });

export const createUpload = (target: Target, bytes: number, signal: AbortSignal) =>
  request<Upload>('POST', '/uploads', { body: { ...target, bytes }, signal });

export const getUpload = (id: string, signal: AbortSignal) =>
  unlessMissing(request<Upload>('GET', `/uploads/${id}`, { signal }));

export const putPiece = (
  id: string,
  number: number,
  body: Blob,
  signal: AbortSignal,
  onProgress: OnProgress,
) => request<null>('PUT', `/uploads/${id}/pieces/${number}`, { body, signal, onProgress });

export const completeUpload = (id: string, signal: AbortSignal) =>
  request<Found>('POST', `/uploads/${id}/complete`, { signal });

export const deleteUpload = (id: string) => request<null>('DELETE', `/uploads/${id}`, {});
