import { useQuery } from '@tanstack/react-query';
import { useEffect } from 'react';
import { queryClient, SPACE_CHANGED_EVENT, type Schemas, type Space } from '../../api';
import { withBase } from '../../lib/base';
import { queryString } from '../../lib/query-string';
import {
  applyChanges,
  fetchPage,
  hasPagesToLoad,
  isSmall,
  listingQuery,
  needsRefresh,
  updateListing,
  type Listing,
} from './listing';

const RETRY_MIN_MS = 1000;
const RETRY_MAX_MS = 30_000;
const REFRESH_INTERVAL_MS = 1500;

/** Runs `action` at once, and then at most once in each interval for each space. */
function throttled(action: (space: string) => void): (space: string) => void {
  const calledAgain = new Map<string, boolean>();
  return function run(space) {
    const isWaiting = calledAgain.has(space);
    calledAgain.set(space, isWaiting);
    if (isWaiting) return;
    action(space);
    setTimeout(() => {
      const again = calledAgain.get(space);
      calledAgain.delete(space);
      if (again) run(space);
    }, REFRESH_INTERVAL_MS);
  };
}

const refreshViews = throttled((space) => {
  const keys = [
    ['account'],
    ['spaces'],
    ['search'],
    ...['trash', 'activity', 'versions', 'marks', 'photos'].map((name) => [name, space]),
  ];
  for (const queryKey of keys) void queryClient.invalidateQueries({ queryKey });
});

const refreshListings = throttled((space) => {
  void queryClient.invalidateQueries({
    queryKey: ['files', space],
    predicate: (query) => isSmall(query.state.data as Listing | undefined),
  });
});

// The user's own changes show even where a proxy holds the event stream back.
window.addEventListener(SPACE_CHANGED_EVENT, (event) => {
  const space = (event as CustomEvent<string>).detail;
  refreshViews(space);
  refreshListings(space);
});

/**
 * Follows a space's journal from `start`, and returns a function that stops. A hidden tab closes its stream,
 * because browsers allow only six HTTP/1.1 connections to a server.
 */
function follow(space: string, start: number, onChanges: (changes: Schemas['Changes']) => void): () => void {
  let cursor = start;
  let source: EventSource | undefined;
  let timer: number | undefined;
  let delay = RETRY_MIN_MS;

  function disconnect() {
    source?.close();
    clearTimeout(timer);
  }

  function connect() {
    disconnect();
    if (document.hidden) return;
    source = new EventSource(withBase(`/api/v1/events${queryString({ space, cursor })}`));
    source.onopen = () => (delay = RETRY_MIN_MS);
    source.onmessage = (event: MessageEvent<string>) => {
      const changes = JSON.parse(event.data) as Schemas['Changes'];
      cursor = changes.cursor;
      onChanges(changes);
      if (changes.reset || changes.changes.length > 0) refreshViews(space);
    };
    // EventSource would reconnect by itself, but with the first cursor.
    source.onerror = () => {
      disconnect();
      // The stream also ends when the session or the share does.
      void queryClient.invalidateQueries({ queryKey: ['spaces'] });
      timer = window.setTimeout(connect, delay);
      delay = Math.min(delay * 2, RETRY_MAX_MS);
    };
  }

  const listeners = new AbortController();
  document.addEventListener('visibilitychange', connect, listeners);
  window.addEventListener('online', connect, listeners);
  connect();
  return () => {
    listeners.abort();
    disconnect();
  };
}

/** Keeps the listing on screen current. Each cached listing has its own cursor, and catches up when shown again. */
export function useLiveListing(space: Space, path: string, listing: Listing | undefined): void {
  // Events wait for the last page: a page that arrived after an event could undo it.
  const generation = listing && !hasPagesToLoad(listing) ? listing.generation : undefined;
  useEffect(() => {
    const { queryKey } = listingQuery(space.id, path);
    const start = queryClient.getQueryData(queryKey);
    if (generation === undefined || !start) return;
    return follow(space.id, start.cursor, (batch) => {
      updateListing(space.id, path, generation, (old) => applyChanges(old, batch));
      const isGone = batch.changes.some(({ id, entry }) => id === start.folder && !entry);
      if (batch.reset || isGone) void queryClient.invalidateQueries({ queryKey });
      else if (needsRefresh(queryClient.getQueryData(queryKey) ?? start, path, batch))
        refreshListings(space.id);
    });
  }, [space.id, path, generation]);
}

/** Keeps the pages without a listing current: search, trash and activity. */
export function useSpaceEvents(space: Space): void {
  const { data: cursor } = useQuery({
    queryKey: ['cursor', space.id],
    queryFn: async () => (await fetchPage(space.id, '', 1)).cursor,
    staleTime: Infinity,
    gcTime: 0,
  });
  useEffect(
    () => (cursor === undefined ? undefined : follow(space.id, cursor, () => undefined)),
    [space.id, cursor],
  );
}
