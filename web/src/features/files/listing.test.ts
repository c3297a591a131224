import { QueryClientProvider } from '@tanstack/react-query';
import { createElement } from 'react';
import { createRoot } from 'react-dom/client';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { queryClient, type Entry, type Schemas, type Space } from '../../api';
import {
  applyChanges,
  ENTRIES_MAX,
  hasPagesToLoad,
  isSmall,
  listingQuery,
  needsRefresh,
  updateListing,
  useListing,
  type Listing,
} from './listing';
import { sortEntries } from './order';

// The API client keeps the `fetch` that exists when it is imported.
const server = vi.hoisted(() => {
  const mock = vi.fn<(request: Request) => Promise<Response>>();
  Object.assign(globalThis, { fetch: mock });
  return mock;
});

const file = (name: string, id = name): Entry => ({ id, name, kind: 'file', bytes: 0 });
const folder = (name: string): Entry => ({ ...file(name), kind: 'folder' });
const names = (shown?: Listing) => shown?.entries.map(({ name }) => name);

function listing(entries: Entry[], fields: Partial<Listing> = {}): Listing {
  return { folder: 'here', entries, cursor: 1, keeps_versions: true, generation: 1, ...fields };
}

const written = (entry: Entry, parent = 'here') => ({ id: entry.id, parent, entry });
const deleted = (id: string) => ({ id, parent: 'here' });
const apply = (entries: Entry[], ...changes: Schemas['EntryChange'][]) =>
  applyChanges(listing(entries), { changes, cursor: 2, reset: false });

beforeEach(() => queryClient.clear());

describe('live changes', () => {
  test('new entries are inserted in natural order, folders first', () => {
    const changes = [file('x'), file('a10'), folder('z'), file('a1')].map((entry) => written(entry));
    expect(names(apply([folder('m'), file('a2'), file('b')], ...changes))).toEqual([
      'm',
      'z',
      'a1',
      'a2',
      'a10',
      'b',
      'x',
    ]);
  });

  test('a renamed entry moves to its new position', () => {
    expect(names(apply([file('a'), file('b')], written(file('c', 'a'))))).toEqual(['b', 'c']);
  });

  test('deleted entries and entries moved to another folder disappear', () => {
    expect(
      names(apply([file('a'), file('b'), file('c')], deleted('a'), written(file('b'), 'other'))),
    ).toEqual(['c']);
  });

  test('the last change to an entry wins', () => {
    expect(
      names(apply([file('a')], deleted('a'), written(file('b')), written(file('a')), deleted('b'))),
    ).toEqual(['a']);
  });

  test('changes in other folders advance the cursor and keep the same array', () => {
    const entries = [file('a')];
    const after = apply(entries, written(file('b'), 'other'));
    expect(after.entries).toBe(entries);
    expect(after.cursor).toBe(2);
  });

  test('a change to an earlier fetch of the folder is dropped', () => {
    const { queryKey } = listingQuery('docs', '');
    queryClient.setQueryData(queryKey, listing([file('a')], { generation: 2 }));
    const empty = (old: Listing) => ({ ...old, entries: [] });
    updateListing('docs', '', 1, empty);
    expect(names(queryClient.getQueryData(queryKey))).toEqual(['a']);
    updateListing('docs', '', 2, empty);
    expect(names(queryClient.getQueryData(queryKey))).toEqual([]);
  });
});

describe('paging', () => {
  const many = (count: number) => new Array<Entry>(count).fill(file('a'));
  const cached = () => queryClient.getQueryData(listingQuery('docs', '').queryKey);
  const cursorsSent = () =>
    server.mock.calls.map(([{ url }]) => new URL(url, location.href).searchParams.get('after'));

  /** Mounts `useListing` against a server that gives these replies in turn. */
  function load(...replies: Response[]) {
    for (const reply of replies) server.mockResolvedValueOnce(reply);
    function Probe() {
      return useListing({ id: 'docs' } as Space, '').data?.entries.length;
    }
    const root = createRoot(document.createElement('div'));
    root.render(createElement(QueryClientProvider, { client: queryClient }, createElement(Probe)));
    onTestFinished(() => root.unmount());
  }

  test('pages are merged, and an entry that was renamed between them appears once', async () => {
    load(
      Response.json(listing([file('a10'), file('a9'), file('b')], { next: 'b' })),
      Response.json(listing([file('c', 'a9'), folder('d')], { next: 'd', cursor: 5 })),
      Response.json(listing([file('e')], { cursor: 9 })),
    );
    await expect.poll(() => names(cached()), { timeout: 4000 }).toEqual(['d', 'a10', 'b', 'c', 'e']);
    expect(cursorsSent()).toEqual([null, 'b', 'd']);
    // Changes are replayed from the first page's cursor, so that none is missed.
    expect(cached()).toMatchObject({ cursor: 1, next: undefined });
  });

  test('a failed page keeps the entries so far and records the error', async () => {
    load(
      Response.json(listing([file('a')], { next: 'a' })),
      Response.json({ code: 'denied', message: 'Denied.' }, { status: 403 }),
    );
    await expect.poll(() => cached()?.error, { timeout: 4000 }).toMatchObject({ code: 'denied' });
    expect(names(cached())).toEqual(['a']);
  });

  test('loading stops at the last page, an error or the size limit', () => {
    expect(hasPagesToLoad(listing(many(ENTRIES_MAX - 1), { next: 'a' }))).toBe(true);
    expect(hasPagesToLoad(listing(many(ENTRIES_MAX), { next: 'a' }))).toBe(false);
    expect(hasPagesToLoad(listing([], { next: 'a', error: new Error() }))).toBe(false);
    expect(hasPagesToLoad(listing([]))).toBe(false);
  });

  test('only a folder that fits in one request is small', () => {
    expect([listing(many(999)), listing(many(1000)), listing([], { next: 'a' })].map(isSmall)).toEqual([
      true,
      false,
      false,
    ]);
  });
});

describe('totals and locks', () => {
  const saved = (parent: string) => ({
    cursor: 2,
    reset: false,
    changes: [{ id: 'a', parent, entry: file('a') }],
  });

  test('a lock outlasts a new version', () => {
    const lock = { user: 'bob', until_ms: 1 };
    expect(applyChanges(listing([{ ...file('a'), lock }]), saved('here')).entries[0]?.lock).toEqual(lock);
  });

  test('a change elsewhere refreshes only a listing with subfolders', () => {
    expect(needsRefresh(listing([folder('f')]), '', saved('f'))).toBe(true);
    expect(needsRefresh(listing([file('b')]), '', saved('f'))).toBe(false);
  });

  test.each([
    ['size', ['b', 'c', 'a', 'z']],
    ['items', ['c', 'a', 'b', 'z']],
  ] as const)('folders sort by %s, and stay first', (key, order) => {
    const entries = [
      { ...folder('a'), bytes: 1, files: 2 },
      { ...folder('b'), bytes: 3, files: 1 },
      { ...folder('c'), bytes: 2, files: 1, folders: 2 },
      { ...file('z'), bytes: 9 },
    ];
    expect(sortEntries(entries, key, true).map(({ name }) => name)).toEqual(order);
  });
});
