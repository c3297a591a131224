import { expect, test } from 'vitest';
import { readParams, toRequest } from './params';

const NOW = new Date(2026, 2, 14, 15, 30);
const request = (query: string) => toRequest(readParams(new URL(`https://example.org/search?${query}`)), NOW);

test.each([
  ['space=docs&q=a%20b', { q: 'a b', space: 'docs' }],
  ['q=a&from_space=docs&folder=plans', { space: undefined, folder: undefined }],
  ['type=pdf&order=newest', { q: undefined, kinds: 'pdf', order: 'newest' }],
  ['size=medium', { bytes_min: 1_000_000, bytes_max: 10_000_000 }],
  ['modified=week', { modified_from_ms: new Date(2026, 2, 7).getTime() }],
  [
    'since=2026-01-31&until=2026-01-31',
    {
      modified_from_ms: new Date(2026, 0, 31).getTime(),
      modified_to_ms: new Date(2026, 1, 1).getTime() - 1,
    },
  ],
])('%s asks for %j', (query, expected) => {
  expect(request(query)).toMatchObject(expected);
});

test.each(['', 'q=%20', 'space=docs&order=newest', 'size=constructor&since=2026-13-45&until=soon'])(
  '%j asks for nothing',
  (query) => {
    expect(request(query)).toBeUndefined();
  },
);
