import { QueryClientProvider } from '@tanstack/react-query';
import { createElement } from 'react';
import { createRoot } from 'react-dom/client';
import { expect, onTestFinished, test, vi } from 'vitest';
import { queryClient, type Space } from '../../api';
import { shownId, useAddress } from './address';
import type { Listing } from './listing';

// The API client keeps the `fetch` that exists when it is imported.
const server = vi.hoisted(() => {
  const mock = vi.fn<(request: Request) => Promise<Response>>();
  Object.assign(globalThis, { fetch: mock });
  return mock;
});

const found = (kind: string) => Response.json({ space: 'ada/@3', path: 'x/new', entry: { id: '7', kind } });
const refused = (code: string, status: number) => Response.json({ code, message: code }, { status });
const OLD = '?space=ada&path=old';

test.each([
  ['an old address gets its id', OLD, '7', undefined, `${OLD}&id=7`],
  ['a current address needs no request', `${OLD}&id=7`, '7', undefined, `${OLD}&id=7`],
  ['a renamed folder is followed', `${OLD}&id=7`, null, found('folder'), '?space=ada%2F%403&path=x/new&id=7'],
  [
    'a comment stays in the address',
    '?id=7&comment=c1',
    null,
    found('file'),
    '?space=ada%2F%403&path=x&preview=new&id=7&comment=c1',
  ],
  [
    'the id wins over a reused name',
    `${OLD}&id=7`,
    '8',
    found('file'),
    '?space=ada%2F%403&path=x&preview=new&id=7',
  ],
  ['the name counts if the id is gone', `${OLD}&id=7`, '8', refused('not_found', 404), `${OLD}&id=8`],
  ['a busy server keeps the id', `${OLD}&id=7`, '8', refused('busy', 503), `${OLD}&id=7`],
])('%s', async (_, start, shown, reply, end) => {
  server.mockReset().mockImplementation(() => Promise.resolve(reply?.clone() ?? Response.error()));
  history.replaceState(null, '', `/files${start}`);
  const rendered = vi.fn<(isResolving: boolean) => null>(() => null);
  const Probe = () => rendered(useAddress(shown).isResolving);
  const root = createRoot(document.createElement('div'));
  root.render(createElement(QueryClientProvider, { client: queryClient }, createElement(Probe)));
  onTestFinished(() => {
    root.unmount();
    queryClient.clear();
  });
  await vi.waitFor(() => {
    expect(rendered).toHaveBeenLastCalledWith(false);
    expect([...new URLSearchParams(location.search)]).toEqual([...new URLSearchParams(end)]);
  });
  expect(server).toHaveBeenCalledTimes(reply ? 1 : 0);
});

test.each([
  ['a folder', {}, null, '5'],
  ['the root of a space', { folder: '0' }, null, null],
  ['a file', {}, 'a', '6'],
  ['a missing file', {}, 'b', null],
  ['a file that can be on a later page', { next: 'a' }, 'b', undefined],
])('the id shown for %s', (_, fields, preview, id) => {
  const listing = { folder: '5', entries: [{ id: '6', name: 'a' }], ...fields } as Listing;
  expect(shownId({ kind: 'folder' } as Space, listing, preview)).toBe(id);
});
