import { keepPreviousData, useInfiniteQuery } from '@tanstack/react-query';
import { useEffect, useState } from 'react';
import { api, queryClient, spacesQuery, unwrap, type Schemas, type Space } from '../../api';
import type { SearchRequest } from './params';

export type Result = Schemas['FileSearchResult'];

const RESULTS_STEP = 30;
/** For each loaded page, because a refresh fetches all of them. */
const INCOMPLETE_REFRESH_MS = 3000;

/** A result's space, with the rights that the user has on that result. */
export function spaceOf(result: Result, spaces: Space[] | undefined): Space | undefined {
  const space = spaces?.find(({ id }) => id === result.space);
  return space && !result.can_edit ? { ...space, role: 'viewer' } : space;
}

async function fetchResults(
  query: Partial<SearchRequest> & { after?: string; limit: number },
  signal: AbortSignal,
) {
  const page = await unwrap(api.GET('/api/v1/search/files', { params: { query }, signal }));
  // A share can be newer than the list of spaces.
  const spaces = queryClient.getQueryData(spacesQuery.queryKey);
  if (page.results.some((result) => !spaceOf(result, spaces))) {
    await queryClient.invalidateQueries(spacesQuery, { cancelRefetch: false });
  }
  return page;
}

/** The results of one request. It loads on while `previewId` is the last file, so that the viewer has a next one. */
export function useResults(
  request: SearchRequest | undefined,
  previewId: string | undefined,
  { step = RESULTS_STEP, atLeast = 0 },
) {
  const [wanted, setWanted] = useState(Math.max(step, atLeast));
  const { data, error, hasNextPage, isFetching, isPending, isPlaceholderData, fetchNextPage, refetch } =
    useInfiniteQuery({
      queryKey: ['search', request, step],
      enabled: request !== undefined,
      placeholderData: keepPreviousData,
      queryFn: ({ pageParam, signal }) => fetchResults({ ...request, after: pageParam, limit: step }, signal),
      initialPageParam: undefined as string | undefined,
      getNextPageParam: (page) => page.next,
      // The order must not change under the viewer.
      refetchInterval: ({ state }) =>
        previewId === undefined && state.data?.pages.some((page) => page.incomplete)
          ? INCOMPLETE_REFRESH_MS * state.data.pages.length
          : false,
      gcTime: 0,
    });
  const pages = data?.pages ?? [];
  // A file can be on two pages if the index changed between them.
  const all = pages.flatMap((page) => page.results);
  const results = [...new Map(all.map((result) => [result.entry.id, result])).values()];
  const files = results.filter(({ entry }) => entry.kind === 'file');

  // A page can be short or empty and still have a next one.
  const isAtEnd = previewId !== undefined && files.at(-1)?.entry.id === previewId;
  const needsMore = hasNextPage && !error && (results.length < wanted || isAtEnd);
  useEffect(() => {
    if (needsMore && !isFetching) void fetchNextPage();
  }, [needsMore, isFetching, fetchNextPage, data]);

  return {
    results,
    files,
    error,
    refetch,
    isSearching: isPending || isPlaceholderData || needsMore,
    isIncomplete: pages.some((page) => page.incomplete),
    hasMore: hasNextPage,
    showMore: () => setWanted(results.length + step),
  };
}
