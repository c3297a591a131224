import { expect, test } from 'vitest';
import { slots } from './slots';

test('jobs wait for a slot, aborted ones are skipped, and a failure frees its slot', async () => {
  const run = slots(1);
  const { signal } = new AbortController();
  const scrolledAway = new AbortController();
  const started: string[] = [];
  const job = (name: string) => () => {
    started.push(name);
    return name === 'a' ? Promise.reject(new Error('damaged')) : Promise.resolve();
  };
  const all = [run(signal, job('a')), run(scrolledAway.signal, job('b')), run(signal, job('c'))];
  expect(started).toEqual(['a']);
  scrolledAway.abort();
  await Promise.allSettled(all);
  await run(signal, job('d'));
  expect(started).toEqual(['a', 'c', 'd']);
});
