import { QueryClient, queryOptions, useQuery } from '@tanstack/react-query';
import { api, ApiError, UNAUTHENTICATED_EVENT, unwrap } from './client';
import type { Profile, Space } from './types';

export const queryClient = new QueryClient({
  defaultOptions: {
    // "always": without a network, fail with a message instead of waiting silently.
    queries: {
      networkMode: 'always',
      refetchOnReconnect: true,
      // The client has repeated a throttled request already.
      retry: (failures, error) =>
        failures < 2 &&
        navigator.onLine &&
        error instanceof ApiError &&
        error.retryable &&
        error.status !== 429,
    },
    mutations: { networkMode: 'always' },
  },
});

export const sessionQuery = queryOptions({
  queryKey: ['session'],
  queryFn: () => unwrap(api.GET('/api/v1/session')),
  // A refetch would open the app while new recovery codes are on the screen.
  staleTime: ({ state }) => (state.data?.recovery_codes ? Infinity : 60_000),
});

export const spacesQuery = queryOptions({
  queryKey: ['spaces'],
  queryFn: () => unwrap(api.GET('/api/v1/spaces')),
  staleTime: 10_000,
});

export const accountQuery = queryOptions({
  queryKey: ['account'],
  queryFn: () => unwrap(api.GET('/api/v1/account')),
  staleTime: 10_000,
});

window.addEventListener(UNAUTHENTICATED_EVENT, () => {
  void queryClient.invalidateQueries({ queryKey: sessionQuery.queryKey }, { cancelRefetch: false });
});

/** The signed-in user, if there is one. */
export function useUser(): Profile | undefined {
  return useQuery(sessionQuery).data?.user;
}

export function canWrite(space: Space): boolean {
  return space.role !== 'viewer';
}

/** Sent on `window` by `spaceChanged`, with the space id as its detail. */
export const SPACE_CHANGED_EVENT = 'holdfast:space-changed';

/**
 * Call after a write, so that listings, search results, the trash and the quota follow. It is cheap and may be
 * called once for each file: the refreshes are batched.
 */
export function spaceChanged(space: Pick<Space, 'id'>): void {
  window.dispatchEvent(new CustomEvent(SPACE_CHANGED_EVENT, { detail: space.id }));
}
