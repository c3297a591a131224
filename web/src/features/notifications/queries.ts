import { infiniteQueryOptions, queryOptions } from '@tanstack/react-query';
import { api, queryClient, spacesQuery, unwrap } from '../../api';
import { recentSharesQuery } from '../home/queries';

/** Soon enough for a conversation in comments, and one small request for each visible tab. */
const POLL_MS = 30_000;

const UNREAD_KEY = ['unread-notifications'];

export const notificationsQuery = infiniteQueryOptions({
  queryKey: ['notifications'],
  queryFn: ({ pageParam }) =>
    unwrap(api.GET('/api/v1/notifications', { params: { query: { before: pageParam } } })),
  initialPageParam: undefined as number | undefined,
  getNextPageParam: (page) => page.next,
  gcTime: 0,
});

/** Records the unread count. A higher one can mean a new share, which the sidebar and the home page must show. */
function setUnread(unread: number): void {
  const before = queryClient.getQueryData<number>(UNREAD_KEY);
  queryClient.setQueryData(UNREAD_KEY, unread);
  if (before === undefined || unread <= before) return;
  void queryClient.invalidateQueries(spacesQuery);
  void queryClient.invalidateQueries(recentSharesQuery);
  void queryClient.invalidateQueries({ queryKey: notificationsQuery.queryKey });
}

/** The query client pauses the interval in a hidden tab, and fetches again when the tab is shown. */
export const unreadQuery = queryOptions({
  queryKey: UNREAD_KEY,
  queryFn: async () => {
    const { unread } = await unwrap(api.GET('/api/v1/notifications/unread'));
    setUnread(unread);
    return unread;
  },
  refetchInterval: POLL_MS,
  retry: false,
});

/** Without `ids`, it marks all. */
export async function markRead(ids?: number[]): Promise<void> {
  const { unread } = await unwrap(api.POST('/api/v1/notifications/read', { body: { ids } }));
  setUnread(unread);
  await queryClient.invalidateQueries({ queryKey: notificationsQuery.queryKey });
}
