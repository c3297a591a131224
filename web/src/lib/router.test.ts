import { act, createElement } from 'react';
import { createRoot } from 'react-dom/client';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { contentUrl, zipUrl } from '../api/urls';
import { queryString } from './query-string';
import { isConsolePath, navigate, routes, useLocation } from './router';

const SPACE = { id: 'docs' };
const NAMES = [
  '100%',
  '%41',
  '%2F',
  '%2520',
  'a#b',
  'a?b=c&d',
  'a+b c',
  ' a ',
  '..',
  'a\\b',
  'Отчёт 日本 🙂',
];

const paramsOf = (url: string) => new URL(url, location.href).searchParams;

/** Mounts a component that calls `useLocation`, and returns a function that reads its last result. */
function renderLocation(): () => URL | undefined {
  const rendered = vi.fn<(url: URL) => null>(() => null);
  const Probe = () => rendered(useLocation());
  const root = createRoot(document.createElement('div'));
  act(() => root.render(createElement(Probe)));
  onTestFinished(() => act(() => root.unmount()));
  return () => rendered.mock.lastCall?.[0];
}

beforeEach(() => {
  vi.stubGlobal('IS_REACT_ACT_ENVIRONMENT', true);
  history.replaceState(null, '', '/');
});

describe('building URLs', () => {
  test('a query string omits undefined values, and keeps zero and empty text', () => {
    expect(queryString({ a: undefined })).toBe('');
    expect(queryString({ a: 0, b: undefined, c: '' })).toBe('?a=0&c=');
  });

  test('slashes stay readable, and a space differs from a plus sign', () => {
    expect(routes.files(SPACE, 'a b/c+d', '#1?')).toBe('/files?space=docs&path=a%20b/c%2Bd&preview=%231%3F');
  });

  test('the root folder has no path parameter', () => {
    expect(routes.files(SPACE)).toBe('/files?space=docs');
  });

  test.each(NAMES)('API and console URLs keep the name %j', (name) => {
    expect(paramsOf(contentUrl(SPACE, name)).get('path')).toBe(name);
    expect(paramsOf(zipUrl(SPACE, '', [name, 'other'])).getAll('name')).toEqual([name, 'other']);
    expect(paramsOf(routes.bucket('logs', { prefix: `${name}/` })).get('prefix')).toBe(`${name}/`);
  });
});

describe('reading URLs', () => {
  test.each(NAMES)('a page receives the name %j unchanged', (name) => {
    const current = renderLocation();
    act(() => navigate(routes.files(SPACE, `${name}/${name}`, name)));
    expect(current()?.pathname).toBe('/files');
    expect([...(current()?.searchParams ?? [])]).toEqual([
      ['space', 'docs'],
      ['path', `${name}/${name}`],
      ['preview', name],
    ]);
  });

  test('a malformed escape stays text', () => {
    const current = renderLocation();
    act(() => navigate('/files?path=100%&preview=a+b'));
    expect(current()?.searchParams.get('path')).toBe('100%');
    expect(current()?.searchParams.get('preview')).toBe('a b');
  });

  test('the fragment of a link is available', () => {
    const current = renderLocation();
    act(() => navigate('/invitation#token'));
    expect(current()?.hash).toBe('#token');
  });

  test('only /console and the paths below it belong to the console', () => {
    const paths = ['/console', '/console/users', '/consoles', '/files/console', '/'];
    expect(paths.filter(isConsolePath)).toEqual(['/console', '/console/users']);
  });
});

describe('history', () => {
  test('going to the current URL adds no entry', () => {
    const before = history.length;
    navigate(routes.search({ q: 'a b' }));
    navigate(routes.search({ q: 'a b' }));
    expect(history.length).toBe(before + 1);
  });

  test('a replacement keeps its state and adds no entry', () => {
    const before = history.length;
    navigate(routes.setup, { replace: true, state: { token: 't' } });
    expect([location.pathname, history.state, history.length]).toEqual(['/setup', { token: 't' }, before]);
  });
});
