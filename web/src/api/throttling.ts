// A gateway answers 429 before it does anything, so the same request can be sent again.

/** After this long the user gets the server's message, which names the limit. */
const RETRY_FOR_MS = 20_000;

/** How long to wait before repeating a request, or undefined if it was not throttled. */
export function throttleDelayMs(
  status: number,
  retryAfter: string | null,
  body: unknown,
): number | undefined {
  if (status !== 429) return undefined;
  // Wrong passwords are answered with 429 too. Those must not be repeated.
  if (typeof body === 'object' && body !== null && 'code' in body && body.code !== 'busy') return undefined;
  const seconds = Math.max(1, Number(retryAfter) || 1);
  // The jitter keeps requests that were refused together from returning together.
  return (seconds + Math.random()) * 1000;
}

/** Resolves after `ms`, or as soon as `signal` aborts. */
export function sleep(ms: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const wake = () => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', wake);
      resolve();
    };
    const timer = setTimeout(wake, ms);
    signal?.addEventListener('abort', wake);
  });
}

/** `fetch` that waits and repeats a throttled request. */
export async function fetchWithRetry(request: Request): Promise<Response> {
  const deadline = Date.now() + RETRY_FOR_MS;
  for (;;) {
    const response = await fetch(request.clone());
    if (response.status !== 429) return response;
    const body: unknown = await response
      .clone()
      .json()
      .catch(() => undefined);
    const delay = throttleDelayMs(response.status, response.headers.get('Retry-After'), body);
    if (delay === undefined || Date.now() + delay > deadline) return response;
    await sleep(delay, request.signal);
  }
}
