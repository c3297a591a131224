import { useMemo } from 'react';
import { navigate as changeLocation, useLocationProperty } from 'wouter/use-browser-location';
import type { Entry, Space } from '../api/types';
import { baseName, parentPath } from './paths';
import { queryString } from './query-string';

type SpaceRef = Pick<Space, 'id'>;

/** The app's URLs. Names go in the query string, because browsers and proxies normalize paths. */
export const routes = {
  home: '/',
  /** A folder. `preview` is the name of a file in it to show. If the names do not lead to `id`, the id wins. */
  files: (space: SpaceRef, path = '', preview?: string, id?: string) =>
    `/files${queryString({ space: space.id, path: path || undefined, preview, id })}`,
  /** A file or folder, for everybody who has access to it. */
  byId: (id: string) => `/files${queryString({ id })}`,
  /** The file or folder at `path`. */
  entry: (space: SpaceRef, path: string, { id, kind }: Pick<Entry, 'id' | 'kind'>): string =>
    kind === 'folder'
      ? routes.files(space, path, undefined, id)
      : routes.files(space, parentPath(path), baseName(path), id),
  search: (space: SpaceRef, q: string) => `/search${queryString({ space: space.id, q })}`,
  trash: (space: SpaceRef) => `/trash${queryString({ space: space.id })}`,
  activity: (space: SpaceRef) => `/activity${queryString({ space: space.id })}`,
  sharedByMe: (space: SpaceRef) => `/sharing${queryString({ space: space.id })}`,
  storage: (space: SpaceRef) => `/storage${queryString({ space: space.id })}`,
  account: '/account',
  /** The former address of the user list. */
  people: '/people',
  invitation: '/invitation',
  connect: '/connect',
  console: '/console',
  topology: '/console/topology',
  jobs: '/console/jobs',
  backup: '/console/backup',
  buckets: '/console/buckets',
  bucket: (name: string, view: { tab?: string; prefix?: string } = {}) =>
    `/console/buckets${queryString({ name, ...view })}`,
  users: '/console/users',
  groups: '/console/groups',
  links: '/console/links',
  iam: '/console/iam',
  keys: '/console/keys',
  shares: '/console/shares',
  limits: '/console/limits',
  fileLog: '/console/file-log',
  signOn: '/console/sign-on',
  audit: '/console/audit',
  offline: '/offline',
  setup: '/setup',
  shareTarget: '/share-target',
};

export const CONSOLE_PATHS = /^\/console(\/|$)/;

export function isConsolePath(pathname: string): boolean {
  return CONSOLE_PATHS.test(pathname);
}

/** Goes to `url`. Going to the current URL adds no history entry. */
export function navigate(url: string, options: { replace?: boolean; state?: unknown } = {}): void {
  const replace = options.replace ?? url === location.pathname + location.search;
  changeLocation(url, { replace, state: options.state });
}

/** The current URL. Use it instead of wouter's search hooks, which decode twice: a file "%41" would become "A". */
export function useLocation(): URL {
  const href = useLocationProperty(() => location.href);
  return useMemo(() => new URL(href), [href]);
}
