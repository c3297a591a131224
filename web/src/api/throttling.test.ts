import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { fetchWithRetry } from './throttling';

const refusal = (code: string, seconds: number) =>
  Response.json({ code, message: 'wait' }, { status: 429, headers: { 'Retry-After': String(seconds) } });

/** Answers with `reply(attempt)`, and returns the bodies that were sent. */
function serve(reply: (attempt: number) => Response): string[] {
  const bodies: string[] = [];
  vi.stubGlobal('fetch', async (request: Request) => reply(bodies.push(await request.text())));
  return bodies;
}

const send = () => fetchWithRetry(new Request(location.origin, { method: 'POST', body: 'data' }));

beforeEach(() => {
  vi.useFakeTimers();
});

afterEach(() => {
  vi.useRealTimers();
  vi.unstubAllGlobals();
});

test('a throttled request is repeated with its body after Retry-After', async () => {
  const bodies = serve((attempt) => (attempt === 1 ? refusal('busy', 3) : new Response()));
  const reply = send();
  await vi.advanceTimersByTimeAsync(2900);
  expect(bodies).toEqual(['data']);
  await vi.runAllTimersAsync();
  expect([(await reply).status, bodies]).toEqual([200, ['data', 'data']]);
});

test.each([
  ['too many wrong passwords', 'too_many_attempts', 1, 1],
  ['a long wait', 'busy', 600, 1],
  ['a limit that does not lift', 'busy', 8, 3],
])('the caller gets the refusal for %s', async (_, code, seconds, attempts) => {
  const bodies = serve(() => refusal(code, seconds));
  const reply = send();
  await vi.runAllTimersAsync();
  expect(await (await reply).json()).toMatchObject({ code });
  expect(bodies).toHaveLength(attempts);
});
