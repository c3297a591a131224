import { useMemo } from 'react';
import { navigate as changeLocation, useLocationProperty } from 'wouter/use-browser-location';
import type { Entry, Space } from '../api/types';
import { BASE, withBase } from './base';
import { baseName, parentPath } from './paths';
import { queryString } from './query-string';

type SpaceRef = Pick<Space, 'id'>;

/** The app's URLs, with the base. Names go in the query string, because browsers and proxies normalize paths. */
export const routes = {
  home: withBase('/'),
  /** A folder. `preview` is the name of a file in it to show. If the names do not lead to `id`, the id wins. */
  files: (space: SpaceRef, path = '', preview?: string, id?: string) =>
    `${BASE}/files${queryString({ space: space.id, path: path || undefined, preview, id })}`,
  /** A file or folder, for everybody who has access to it. */
  byId: (id: string) => `${BASE}/files${queryString({ id })}`,
  /** The file or folder at `path`. */
  entry: (space: SpaceRef, path: string, { id, kind }: Pick<Entry, 'id' | 'kind'>): string =>
    kind === 'folder'
      ? routes.files(space, path, undefined, id)
      : routes.files(space, parentPath(path), baseName(path), id),
  /** The parameters are listed in features/search/params.ts. */
  search: (params: Record<string, string | undefined>) => `${BASE}/search${queryString(params)}`,
  /** The pictures and videos in a folder, at any depth. */
  photos: (space: SpaceRef, path = '') =>
    `${BASE}/photos${queryString({ space: space.id, path: path || undefined })}`,
  trash: (space: SpaceRef) => `${BASE}/trash${queryString({ space: space.id })}`,
  activity: (space: SpaceRef) => `${BASE}/activity${queryString({ space: space.id })}`,
  /** `at` is in milliseconds. The server's alert mail links here too. */
  rewind: (space: SpaceRef, path = '', undo: { at?: number; user?: string; device?: string } = {}) =>
    `${BASE}/rewind${queryString({ space: space.id, path: path || undefined, ...undo })}`,
  sharedByMe: (space: SpaceRef) => `${BASE}/sharing${queryString({ space: space.id })}`,
  storage: (space: SpaceRef) => `${BASE}/storage${queryString({ space: space.id })}`,
  // The paths of the pages above, for `<Route>`.
  filesPath: withBase('/files'),
  searchPath: withBase('/search'),
  photosPath: withBase('/photos'),
  trashPath: withBase('/trash'),
  activityPath: withBase('/activity'),
  rewindPath: withBase('/rewind'),
  sharingPath: withBase('/sharing'),
  storagePath: withBase('/storage'),
  /** Recent files, favourites and recent shares. `home` is the app's root, which leads to the first space. */
  homePage: withBase('/home'),
  account: withBase('/account'),
  accountTab: (tab: string) => `${BASE}/account${queryString({ tab })}`,
  /** The former address of the user list. */
  people: withBase('/people'),
  invitation: withBase('/invitation'),
  confirmAddress: withBase('/confirm-address'),
  forgotPassword: withBase('/forgot-password'),
  connect: withBase('/connect'),
  console: withBase('/console'),
  topology: withBase('/console/topology'),
  jobs: withBase('/console/jobs'),
  backup: withBase('/console/backup'),
  buckets: withBase('/console/buckets'),
  bucket: (name: string, view: { tab?: string; prefix?: string } = {}) =>
    `${BASE}/console/buckets${queryString({ name, ...view })}`,
  users: withBase('/console/users'),
  teams: withBase('/console/teams'),
  groups: withBase('/console/groups'),
  guests: withBase('/console/guests'),
  links: withBase('/console/links'),
  iam: withBase('/console/iam'),
  keys: withBase('/console/keys'),
  shares: withBase('/console/shares'),
  limits: withBase('/console/limits'),
  fileLog: withBase('/console/file-log'),
  signOn: withBase('/console/sign-on'),
  mail: withBase('/console/mail'),
  integrations: withBase('/console/integrations'),
  searchIndex: withBase('/console/search'),
  audit: withBase('/console/audit'),
  offline: withBase('/offline'),
  setup: withBase('/setup'),
  shareTarget: withBase('/share-target'),
};

export const CONSOLE_PATHS = new RegExp(`^${routes.console.replaceAll('.', '\\.')}(/|$)`);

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
