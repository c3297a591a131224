// Uploads from the object browser. They continue while another page of the app is open.
import { useSyncExternalStore } from 'react';
import { CSRF_HEADER, errorMessage, isApiError } from '../../../api';
import { uploadRequest } from '../../uploads/transport';
import { listObjects, objectsChanged, objectUrl } from './objects';

/** Larger files are sent in parts. */
const PART_BYTES = 64 * 1024 * 1024;
/** S3's limit. */
const PARTS_MAX = 10_000;
/** Leaves some of the browser's six connections to the pages. */
const PARALLEL = 3;

export interface ObjectUpload {
  bucket: string;
  key: string;
  file: File;
  state: 'queued' | 'sending' | 'conflict' | 'failed' | 'done';
  sent: number;
  replace: boolean;
  error?: string;
  controller: AbortController;
}

function send<T>(method: string, url: string, options: Parameters<typeof uploadRequest>[2]): Promise<T> {
  return uploadRequest<T>(method, url, { ...options, headers: CSRF_HEADER });
}

async function transfer(upload: ObjectUpload, onProgress: (sent: number) => void): Promise<void> {
  const { bucket, key, file } = upload;
  const { signal } = upload.controller;
  const url = (query: Record<string, string>) => objectUrl(bucket, { key, ...query });
  const type: Record<string, string> = file.type ? { content_type: file.type } : {};
  const replace: Record<string, string> = upload.replace ? { replace: 'true' } : {};
  if (file.size <= PART_BYTES) {
    await send('PUT', url({ ...type, ...replace }), { body: file, signal, onProgress });
    return;
  }
  // Without the signal: cancelling needs the ID in the reply.
  const { upload_id } = await send<{ upload_id: string }>('POST', url(type), {});
  try {
    const size = Math.max(PART_BYTES, Math.ceil(file.size / PARTS_MAX));
    const etags: string[] = [];
    for (let start = 0; start < file.size; start += size) {
      const part = await send<{ etag: string }>('PUT', url({ upload_id, part: String(etags.length + 1) }), {
        body: file.slice(start, start + size),
        signal,
        onProgress: (sent) => onProgress(start + sent),
      });
      etags.push(part.etag);
    }
    await send('POST', url({ upload_id, ...replace }), { body: { etags }, signal });
  } catch (error) {
    // The first error is the one to report.
    await send('DELETE', url({ upload_id }), {}).catch(() => undefined);
    throw error;
  }
}

let uploads: ObjectUpload[] = [];
const listeners = new Set<() => void>();

export const isActive = ({ state }: ObjectUpload) => state === 'queued' || state === 'sending';

function warnBeforeLeaving(event: BeforeUnloadEvent) {
  event.preventDefault();
}

function publish(next = [...uploads]): void {
  uploads = next;
  if (uploads.some(isActive)) addEventListener('beforeunload', warnBeforeLeaving);
  else removeEventListener('beforeunload', warnBeforeLeaving);
  for (const listener of listeners) listener();
}

/** The server refuses to replace too, but a browser can report a refusal during an upload as a network error. */
async function exists({ bucket, key }: ObjectUpload): Promise<boolean> {
  const { objects } = await listObjects(bucket, { prefix: key, versions: false });
  return objects.some((object) => object.key === key);
}

async function run(upload: ObjectUpload): Promise<void> {
  upload.state = 'sending';
  try {
    if (!upload.replace && (await exists(upload))) {
      upload.state = 'conflict';
    } else {
      await transfer(upload, (sent) => {
        upload.sent = sent;
        publish();
      });
      upload.sent = upload.file.size;
      upload.state = 'done';
    }
  } catch (error) {
    upload.state = isApiError(error, 'already_exists') ? 'conflict' : 'failed';
    upload.sent = 0;
    upload.error = errorMessage(error);
  }
  // Each listing is an audit entry, so the folder is listed once, at the end.
  if (!uploads.some((other) => other.bucket === upload.bucket && isActive(other)))
    objectsChanged(upload.bucket);
  startNext();
}

function startNext(): void {
  const free = PARALLEL - uploads.filter(({ state }) => state === 'sending').length;
  for (const upload of uploads.filter(({ state }) => state === 'queued').slice(0, free)) void run(upload);
  publish();
}

export function addUploads(bucket: string, folder: string, picked: { path: string; file?: File }[]): void {
  const added = picked.flatMap(({ path, file }): ObjectUpload[] => {
    if (!file) return [];
    const controller = new AbortController();
    return [{ bucket, key: folder + path, file, state: 'queued', sent: 0, replace: false, controller }];
  });
  uploads = uploads.concat(added);
  startNext();
}

export function retryUploads(chosen: ObjectUpload[], { replace }: { replace: boolean }): void {
  for (const upload of chosen) {
    upload.state = 'queued';
    upload.replace ||= replace;
  }
  startNext();
}

/** Cancels those that are running. */
export function removeUploads(chosen: ObjectUpload[]): void {
  for (const upload of chosen) upload.controller.abort();
  publish(uploads.filter(({ controller }) => !controller.signal.aborted));
}

function subscribe(listener: () => void): () => void {
  listeners.add(listener);
  return () => {
    listeners.delete(listener);
  };
}

export function useUploads(bucket: string): ObjectUpload[] {
  return useSyncExternalStore(subscribe, () => uploads).filter((upload) => upload.bucket === bucket);
}
