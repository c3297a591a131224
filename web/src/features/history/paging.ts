import { useEffect } from 'react';

export interface Pages {
  hasNextPage: boolean;
  isFetching: boolean;
  isError: boolean;
  data?: { pages: unknown[] };
  fetchNextPage: () => Promise<unknown>;
}

/** Keeps loading pages while `wanted` holds. The server can send empty pages before the end. */
export function useMorePages(
  { hasNextPage, isFetching, isError, data, fetchNextPage }: Pages,
  wanted: boolean,
) {
  const loaded = data?.pages.length;
  useEffect(() => {
    if (wanted && hasNextPage && !isFetching && !isError) void fetchNextPage();
  }, [wanted, hasNextPage, isFetching, isError, loaded, fetchNextPage]);
}
