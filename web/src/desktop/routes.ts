import { useLocationProperty } from 'wouter/use-browser-location';
import { queryString } from '../lib/query-string';

/** The pages are in the fragment, because the path holds the window's secret. hf redirects to them too. */
export const routes = {
  activity: '#/activity',
  conflicts: '#/conflicts',
  settings: '#/settings',
  done: '#/done',
  add: (account?: string) => `#/add${queryString({ account })}`,
  signIn: (account?: string) => `#/sign-in${queryString({ account })}`,
};

export function useRoute(): { page: string; params: URLSearchParams } {
  const [page = '', ...query] = useLocationProperty(() => location.hash).split('?');
  return { page, params: new URLSearchParams(query.join('?')) };
}
