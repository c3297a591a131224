import { useInfiniteQuery } from '@tanstack/react-query';
import { SearchX } from 'lucide-react';
import { useEffect, useState } from 'react';
import { Link } from 'react-aria-components';
import { api, spaceName, unwrap, type Space } from '../../api';
import { formatBytes, formatWhen } from '../../lib/format';
import { t } from '../../lib/i18n';
import { joinPath, parentPath } from '../../lib/paths';
import { routes, useLocation } from '../../lib/router';
import { Button, displayName, EmptyState, ErrorState, FileIcon, Name, Page, Skeleton } from '../../ui';
import { hasSize } from '../files/order';
import './search.css';

const RESULTS_STEP = 100;

function Results({ space, q }: { space: Space; q: string }) {
  const [wanted, setWanted] = useState(RESULTS_STEP);
  const { data, error, hasNextPage, isFetching, isPending, fetchNextPage, refetch } = useInfiniteQuery({
    queryKey: ['search', space.id, q],
    queryFn: ({ pageParam: after, signal }) =>
      unwrap(api.GET('/api/v1/search', { params: { query: { space: space.id, q, after } }, signal })),
    initialPageParam: undefined as string | undefined,
    getNextPageParam: (page) => page.next,
  });
  const results = data?.pages.flatMap((page) => page.results) ?? [];
  // The server searches a part of the space for each page, so a page can be empty.
  const needsMore = hasNextPage && results.length < wanted && !error;
  useEffect(() => {
    if (needsMore && !isFetching) void fetchNextPage();
  }, [needsMore, isFetching, fetchNextPage, data]);

  const isSearching = isPending || needsMore;
  const hasMore = hasNextPage || results.length > wanted;
  const shown = results.slice(0, wanted);
  const values = { count: shown.length, space: displayName(spaceName(space)) };
  const found = hasMore
    ? t('{count, plural, one {# result} other {# results}} so far in {space}', values)
    : t('{count, plural, one {# result} other {# results}} in {space}', values);
  return (
    <Page
      title={t('Results for “{query}”', { query: displayName(q) })}
      description={<span role="status">{isSearching ? t('Searching in {space}', values) : found}</span>}
    >
      <ul className="list">
        {shown.map(({ path, entry }) => (
          <li key={entry.id}>
            <Link className="list-row search-result" href={routes.entry(space, path, entry)}>
              <FileIcon name={entry.name} kind={entry.kind} />
              <span className="grow">
                <Name>{entry.name}</Name>
                <Name className="small muted">{joinPath(spaceName(space), parentPath(path))}</Name>
              </span>
              <span className="search-detail small muted desktop-only">
                {entry.modified_ms !== undefined && formatWhen(entry.modified_ms)}
              </span>
              <span className="search-detail small muted">{hasSize(entry) && formatBytes(entry.bytes)}</span>
            </Link>
          </li>
        ))}
      </ul>
      {error && <ErrorState title={t('The search failed')} error={error} onRetry={refetch} />}
      {isSearching && <Skeleton rows={3} />}
      {!isSearching && !error && hasMore && (
        <Button onPress={() => setWanted(wanted + RESULTS_STEP)}>{t('Show more')}</Button>
      )}
      {!isSearching && !error && results.length === 0 && (
        <EmptyState icon={SearchX} title={t('No matches')}>
          {t('Search looks at the names of files and folders in this space. Try a shorter word.')}
        </EmptyState>
      )}
    </Page>
  );
}

export function SearchPage({ space }: { space: Space }) {
  const q = useLocation().searchParams.get('q') ?? '';
  return <Results key={q} space={space} q={q} />;
}
