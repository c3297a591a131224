// Requests for what the server makes of a file, in the app and on link pages.
import { ApiError, offlineError, replyError } from '../../api/client';
import { fetchWithRetry } from '../../api/throttling';
import type { Schemas } from '../../api/types';
import type { Converted } from './source';

export type PreviewData = Schemas['PreviewData'];

/** The API answers in JSON, and a link with a page. */
async function failure(response: Response): Promise<ApiError> {
  if (response.headers.get('Content-Type')?.startsWith('text/html')) {
    const page = new DOMParser().parseFromString(await response.text(), 'text/html');
    const sentence = page.querySelector('p.muted')?.textContent;
    const code = response.headers.get('X-Holdfast-Preview-Error') ?? 'refused';
    if (sentence) return new ApiError(response.status, code, sentence);
  }
  return replyError(response.status, await response.json().catch(() => undefined));
}

export async function fetchConverted(url: Converted, signal?: AbortSignal): Promise<Blob> {
  if (url instanceof Blob) return url;
  try {
    const response = await fetchWithRetry(new Request(url, { signal }));
    if (!response.ok) throw await failure(response);
    return await response.blob();
  } catch (error) {
    throw error instanceof TypeError ? offlineError() : error;
  }
}

export async function fetchData(url: Converted, signal?: AbortSignal): Promise<PreviewData> {
  return JSON.parse(await (await fetchConverted(url, signal)).text()) as PreviewData;
}

/** The server's guess of a text's encoding, if it has one. */
export async function fetchEncoding(
  url: Converted | undefined,
  signal?: AbortSignal,
): Promise<string | undefined> {
  const data = url === undefined ? undefined : await fetchData(url, signal).catch(() => undefined);
  return data?.kind === 'text' ? data.encoding : undefined;
}

/** Whether the same request would fail again. */
export const isRefused = (error: unknown) => error instanceof ApiError && error.status === 400;
