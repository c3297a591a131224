// The part of a folder's photos that is loaded. It starts at any time, and grows in both directions.
import { useMutation, useQuery } from '@tanstack/react-query';
import { useId } from 'react';
import { api, queryClient, unwrap, type Schemas } from '../../api';
import { monthOf } from './months';

const INDEXING_REFRESH_MS = 3000;

export interface Scope {
  space: string;
  path: string;
}

export type Photo = Schemas['Photo'] & { month: number };

/** A place in the timeline: a photo, or without `id` the latest photo that was taken by that time. */
export interface Position {
  taken_ms: number;
  id?: string;
}

export type Side = 'newer' | 'older';

interface PageRequest {
  order: 'newest' | 'oldest';
  from_ms?: number;
  after?: string;
  limit?: number;
}

export interface Timeline {
  /** Newest first. */
  photos: Photo[];
  state: Schemas['PhotoState'];
  /** The requests for the next pages. A side without one is loaded to its end. */
  newer?: PageRequest;
  older?: PageRequest;
}

export const positionOf = ({ taken_ms, entry }: Photo): Position => ({ taken_ms, id: entry.id });

/** The next photos in the request's order. There are none only at the end. */
export async function fetchPhotos(scope: Scope, request: PageRequest, signal?: AbortSignal) {
  for (;;) {
    const query = { ...scope, ...request };
    const page = await unwrap(api.GET('/api/v1/photos', { params: { query }, signal }));
    const next: PageRequest | undefined =
      page.next === undefined ? undefined : { ...request, after: page.next };
    if (page.photos.length > 0 || !next) {
      const photos = page.photos.map((photo): Photo => ({ ...photo, month: monthOf(photo.taken_ms) }));
      return { photos, next, state: page.state };
    }
    request = next;
  }
}

function join(timeline: Timeline, side: Side, page: Awaited<ReturnType<typeof fetchPhotos>>): Timeline {
  // A photo can be on two pages if its date changed between them.
  const ids = new Set(page.photos.map(({ entry }) => entry.id));
  const kept = timeline.photos.filter(({ entry }) => !ids.has(entry.id));
  return {
    ...timeline,
    photos: side === 'older' ? kept.concat(page.photos) : page.photos.toReversed().concat(kept),
    state: page.state === 'complete' ? timeline.state : page.state,
    [side]: page.next,
  };
}

/** A page to each side of `position`, or without one the newest page. */
async function fetchAround(scope: Scope, position: Position | undefined, signal: AbortSignal) {
  const from_ms = position && position.taken_ms + 1;
  const [older, newer] = await Promise.all([
    fetchPhotos(scope, { order: 'newest', from_ms }, signal),
    position && fetchPhotos(scope, { order: 'oldest', from_ms }, signal),
  ]);
  let timeline: Timeline = { photos: older.photos, state: older.state, older: older.next };
  // Several pages of photos can have the same time.
  while (
    timeline.older &&
    position?.id !== undefined &&
    timeline.photos.at(-1)?.taken_ms === position.taken_ms &&
    !timeline.photos.some(({ entry }) => entry.id === position.id)
  ) {
    timeline = join(timeline, 'older', await fetchPhotos(scope, timeline.older, signal));
  }
  return newer ? join(timeline, 'newer', newer) : timeline;
}

/** A refresh loads only the photos around the current position, so it costs the same however far the user scrolled. */
export function useTimeline(scope: Scope, position: () => Position | undefined) {
  const queryKey = ['photos', scope.space, scope.path, useId()];
  const query = useQuery({
    queryKey,
    queryFn: ({ signal }) => fetchAround(scope, position(), signal),
    refetchInterval: ({ state }) => state.data?.state === 'indexing' && INDEXING_REFRESH_MS,
    structuralSharing: false,
    gcTime: 0,
  });
  const more = useMutation({
    mutationFn: async ({ from, side }: { from: Timeline; side: Side }) => {
      const request = from[side];
      if (!request) return;
      const page = await fetchPhotos(scope, request);
      // After a refresh, the page would no longer be adjacent.
      if (queryClient.getQueryData(queryKey) === from)
        queryClient.setQueryData(queryKey, join(from, side, page));
    },
    gcTime: 0,
  });
  const hasMoreFailed = more.isError && more.variables.from === query.data;
  return {
    timeline: query.data,
    error: query.error ?? (hasMoreFailed ? more.error : null),
    retry: query.refetch,
    isLoadingMore: more.isPending,
    loadMore: more.isPending || hasMoreFailed ? undefined : more.mutate,
  };
}
