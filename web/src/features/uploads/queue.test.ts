import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { ApiError, offlineError } from '../../api';
import { CONNECTIONS } from './connections';
import type { Item } from './item';
import { uploadQueue as queue } from './queue';
import { abandon, transfer, type Outcome } from './transfer';

vi.mock('./transfer', () => ({ transfer: vi.fn(), abandon: vi.fn() }));

/** The transfers in flight, by path. */
const inFlight = new Map<string, (result: Outcome | Error) => void>();

const MAX_BACKOFF_MS = 30_000;
const refusal = (status: number) => new ApiError(status, 'refused', `Status ${status}.`);

/** Lets pending callbacks run and the queue publish its state. It is shorter than any backoff. */
const settle = () => vi.advanceTimersByTimeAsync(200);
const states = () => queue.getSnapshot().items.map(({ state }) => state);

function add(...paths: string[]) {
  queue.add(
    'docs',
    '',
    paths.map((path) => ({ path, file: new File(['1234'], path) })),
  );
}

function item(path: string): Item {
  const found = queue.getSnapshot().items.find((candidate) => candidate.path === path);
  if (!found) throw new Error(`${path} is not in the queue`);
  return found;
}

async function finish(path: string, result: Outcome | Error) {
  const end = inFlight.get(path);
  if (!end) throw new Error(`${path} is not being sent`);
  end(result);
  await settle();
}

async function failAndWait(path: string, error: Error, times: number) {
  for (let attempt = 0; attempt < times; attempt++) {
    await finish(path, error);
    await vi.advanceTimersByTimeAsync(MAX_BACKOFF_MS);
  }
}

beforeEach(() => {
  vi.useFakeTimers();
  vi.mocked(transfer).mockImplementation(
    ({ item: { path }, signal }) =>
      new Promise((resolve, reject) => {
        const end = (result: Outcome | Error) => {
          inFlight.delete(path);
          if (result instanceof Error) reject(result);
          else resolve(result);
        };
        inFlight.set(path, end);
        signal.addEventListener('abort', () => end(offlineError()));
      }),
  );
  queue.setUser('alice');
});

afterEach(async () => {
  queue.clear();
  await settle();
  vi.useRealTimers();
});

describe('scheduling', () => {
  test('files start in order, and only as many as there are connections', async () => {
    const paths = Array.from({ length: CONNECTIONS + 2 }, (_, index) => `file${index}`);
    add(...paths);
    expect([...inFlight.keys()]).toEqual(paths.slice(0, CONNECTIONS));
    await finish('file0', 'done');
    expect([...inFlight.keys()]).toEqual(paths.slice(1, CONNECTIONS + 1));
  });

  test('totals leave out skipped and failed files', async () => {
    add('a', 'b', 'c', 'd');
    item('d').sent = 1;
    await finish('a', 'done');
    await finish('b', 'skipped');
    await finish('c', refusal(403));
    expect(queue.getSnapshot()).toMatchObject({ remaining: 1, sentBytes: 5, totalBytes: 8 });
  });

  test('a new batch replaces a finished list', async () => {
    add('a');
    await finish('a', 'done');
    queue.add('docs', 'inbox', [{ path: 'empty' }]);
    expect(queue.getSnapshot().items.map(({ path }) => path)).toEqual(['inbox/empty']);
  });

  test('leaving the page asks first only while files remain', async () => {
    const asks = () => !dispatchEvent(new Event('beforeunload', { cancelable: true }));
    add('a');
    expect(asks()).toBe(true);
    await finish('a', 'done');
    expect(asks()).toBe(false);
  });
});

describe('pausing and cancelling', () => {
  test('a pause aborts the transfers, and resuming starts them again', async () => {
    add('a', 'b');
    queue.pause();
    await settle();
    expect([states(), inFlight.size]).toEqual([['queued', 'queued'], 0]);
    queue.resume();
    expect([...inFlight.keys()]).toEqual(['a', 'b']);
  });

  test('resuming before the abort has finished sends the file only once more', async () => {
    add('a');
    queue.pause();
    queue.resume();
    await settle();
    await finish('a', 'done');
    expect(states()).toEqual(['done']);
    expect(transfer).toHaveBeenCalledTimes(2);
  });

  test('cancelling frees the pieces of unfinished files only', async () => {
    add('a', 'b');
    await finish('a', 'done');
    queue.cancel(queue.getSnapshot().items);
    await settle();
    expect([states(), inFlight.size]).toEqual([['done', 'cancelled'], 0]);
    expect(abandon).toHaveBeenCalledExactlyOnceWith(item('b'));
  });

  test('a pause ends when its last waiting file is cancelled, even if another has failed', async () => {
    add('a', 'b');
    await finish('a', refusal(403));
    queue.pause();
    queue.cancel([item('b')]);
    await settle();
    add('c');
    expect([...inFlight.keys()]).toEqual(['c']);
  });
});

describe('failures', () => {
  test('a lost connection is retried indefinitely', async () => {
    add('a');
    await failAndWait('a', offlineError(), 20);
    await finish('a', 'done');
    expect(states()).toEqual(['done']);
  });

  test('the wait ends when the network is back', async () => {
    add('a');
    await finish('a', offlineError());
    expect(states()).toEqual(['reconnecting']);
    dispatchEvent(new Event('online'));
    await vi.advanceTimersByTimeAsync(0);
    expect(inFlight.has('a')).toBe(true);
  });

  test('an internal error is retried three times', async () => {
    add('a');
    await failAndWait('a', refusal(500), 4);
    expect(item('a')).toMatchObject({ state: 'failed', error: 'Status 500.' });
  });

  test('lost connections do not use up the retries for internal errors', async () => {
    add('a');
    await failAndWait('a', offlineError(), 3);
    await finish('a', refusal(500));
    expect(states()).toEqual(['reconnecting']);
  });

  test('a manual retry and an accepted piece each renew the retries for internal errors', async () => {
    add('a');
    await failAndWait('a', refusal(500), 4);
    queue.retry([item('a')]);
    await failAndWait('a', refusal(500), 3);
    // `transfer` does this when the server accepts a piece.
    item('a').failures = 0;
    await failAndWait('a', refusal(500), 3);
    expect(item('a')).toMatchObject({ state: 'sending', error: undefined });
  });

  test('a file that changed on disk fails instead of reconnecting', async () => {
    const file = new File(['1234'], 'a');
    vi.spyOn(file, 'slice').mockImplementation(() => {
      throw new DOMException('changed', 'NotReadableError');
    });
    queue.add('docs', '', [{ path: 'a', file }]);
    await finish('a', offlineError());
    expect(states()).toEqual(['failed']);
    expect(item('a').error).toContain('Pick it again');
  });

  test('a full quota stops the queue and fails no file', async () => {
    add('a', 'b');
    await finish('a', refusal(507));
    expect([queue.getSnapshot().stop, states(), inFlight.size]).toEqual(['quota', ['queued', 'queued'], 0]);
  });
});

describe('conflicts', () => {
  test('"apply to all" covers only the same batch', async () => {
    add('a', 'b');
    add('c');
    for (const path of ['a', 'b', 'c']) await finish(path, 'conflict');
    queue.resolve(item('a'), 'skip', true);
    expect(states()).toEqual(['skipped', 'skipped', 'conflict']);
  });

  test('a single answer sends only that file', async () => {
    add('a', 'b');
    for (const path of ['a', 'b']) await finish(path, 'conflict');
    queue.resolve(item('b'), 'replace', false);
    expect(states()).toEqual(['conflict', 'sending']);
    expect([item('b').resolution, item('b').batch.resolution]).toEqual(['replace', undefined]);
  });
});

describe('sessions', () => {
  test('uploads continue when the same user signs in again', async () => {
    add('a');
    await finish('a', refusal(401));
    expect([queue.getSnapshot().stop, inFlight.size]).toEqual(['signed_out', 0]);
    queue.setUser('alice');
    expect(inFlight.has('a')).toBe(true);
  });

  test("one user's files are never sent in another user's session", async () => {
    add('a', 'b', 'c', 'd', 'e');
    queue.setUser('bob');
    await settle();
    expect([states(), inFlight.size]).toEqual([[], 0]);
  });
});
