import createClient, { type Middleware } from 'openapi-fetch';
import { BASE } from '../lib/base';
import { asSentence } from '../lib/format';
import { t } from '../lib/i18n';
import type { paths } from './schema';
import { fetchWithRetry } from './throttling';

/** Every request that is not GET or HEAD must carry this header. */
export const CSRF_HEADER = { 'X-Holdfast-CSRF': '1' } as const;

/** A failed request. `code` is the server's Problem code, or "offline" when no reply came. */
export class ApiError extends Error {
  readonly status: number;
  readonly code: string;

  constructor(status: number, code: string, message: string) {
    super(message);
    this.name = 'ApiError';
    this.status = status;
    this.code = code;
  }

  /** Whether the same request may succeed later. */
  get retryable(): boolean {
    return this.code === 'offline' || this.code === 'busy';
  }
}

export function isApiError(error: unknown, code: string): boolean {
  return error instanceof ApiError && error.code === code;
}

export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : t('Something went wrong. Try again.');
}

/** Sent on `window` when the server answers 401, so that the app checks its session. */
export const UNAUTHENTICATED_EVENT = 'holdfast:unauthenticated';

export function offlineError(): ApiError {
  const message = navigator.onLine
    ? t('The server cannot be reached. Check your connection and try again.')
    : t('You are offline. Connect to a network and try again.');
  return new ApiError(0, 'offline', message);
}

/** The error for a reply with a 4xx or 5xx status. `body` is its parsed JSON, if it had any. */
export function replyError(status: number, body: unknown): ApiError {
  if (status === 401) window.dispatchEvent(new Event(UNAUTHENTICATED_EVENT));
  if (typeof body === 'object' && body !== null && 'code' in body && 'message' in body) {
    return new ApiError(status, String(body.code), asSentence(String(body.message)));
  }
  // The admin API has its message in `error`.
  if (typeof body === 'object' && body !== null && 'error' in body && typeof body.error === 'string') {
    const code = 'code' in body ? String(body.code) : 'refused';
    return new ApiError(status, status === 503 ? 'busy' : code, asSentence(body.error));
  }
  // A reverse proxy answers in its own format.
  if (status === 429)
    return new ApiError(status, 'busy', t('There are too many requests. Try again in a moment.'));
  if (status >= 502 && status <= 504) {
    return new ApiError(status, 'busy', t('The server is not available right now. Try again in a moment.'));
  }
  return new ApiError(status, 'internal', t('The server answered with status {status}.', { status }));
}

function networkError(error: unknown): unknown {
  return error instanceof TypeError ? offlineError() : error;
}

/** Makes a client throw an `ApiError` for a failed request, even if the caller ignores the reply. */
export const throwApiErrors: Middleware = {
  async onResponse({ response }) {
    if (!response.ok) throw replyError(response.status, await response.json().catch(() => undefined));
  },
  onError: ({ error }) => (error instanceof TypeError ? offlineError() : undefined),
};

/** The typed client. Wrap each call in `unwrap`. */
export const api = createClient<paths>({ baseUrl: BASE, headers: CSRF_HEADER, fetch: fetchWithRetry });

/** Returns the data of a reply, or throws an `ApiError`. */
export async function unwrap<T>(
  call: Promise<{ data?: T; error?: unknown; response: Response }>,
): Promise<T> {
  const { data, error, response } = await call.catch((cause: unknown) => {
    throw networkError(cause);
  });
  if (!response.ok) throw replyError(response.status, error);
  return data as T;
}

/** `fetch` for file contents at a URL that has the base, with the CSRF header and the same errors as `unwrap`. */
export async function apiFetch(url: string, init: RequestInit = {}): Promise<Response> {
  const headers = new Headers(init.headers);
  for (const [name, value] of Object.entries(CSRF_HEADER)) headers.set(name, value);
  const response = await fetchWithRetry(new Request(url, { ...init, headers })).catch((cause: unknown) => {
    throw networkError(cause);
  });
  if (!response.ok) throw replyError(response.status, await response.json().catch(() => undefined));
  return response;
}
