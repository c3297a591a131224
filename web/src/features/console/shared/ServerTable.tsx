// A list that the server returns in pages and in one order. For any other order, all of it is loaded and sorted here.
import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useMemo } from 'react';
import { t } from '../../../lib/i18n';
import { Notice } from '../../../ui';
import { Loaded } from './layout';
import { Pager, useCursors } from './Pager';
import { sortRows, useSorting } from './sorting';
import { Table, type TableProps } from './Table';

/** The most that the server returns at once. */
export const REQUEST_ROWS = 1000;

/** A longer list takes too long to load, so only its start is sorted. */
const SORTED_ROWS_MAX = 10_000;

interface Page<T> {
  rows: T[];
  /** The cursor of the next page, if there is one. */
  next?: string | null | undefined;
}

interface ServerListOptions<T> {
  /** Names the list with its filters in the query cache. */
  queryKey: readonly unknown[];
  load: (after: string | undefined, limit: number) => Promise<Page<T>>;
  pageRows: number;
  /** Does not reload a page when the window gets the focus or the network returns. */
  isQuiet?: boolean;
}

async function loadAll<T>(load: ServerListOptions<T>['load'], signal: AbortSignal): Promise<Page<T>> {
  const all: Page<T> = { rows: [] };
  do {
    signal.throwIfAborted();
    const page = await load(all.next ?? undefined, Math.min(REQUEST_ROWS, SORTED_ROWS_MAX - all.rows.length));
    all.rows.push(...page.rows);
    all.next = page.next;
  } while (all.next && all.rows.length < SORTED_ROWS_MAX);
  return all;
}

export function useServerList<T>({ queryKey, load, pageRows, isQuiet }: ServerListOptions<T>) {
  const { sort: wanted, toggle } = useSorting<T>();
  const paging = useCursors(JSON.stringify([queryKey, wanted]));
  const refetches = !isQuiet && !wanted;
  const query = useQuery({
    queryKey: [...queryKey, wanted ? 'all' : { after: paging.cursor }],
    queryFn: async ({ signal }) =>
      wanted
        ? { ...(await loadAll(load, signal)), isAll: true }
        : { ...(await load(paging.cursor, pageRows)), isAll: false },
    placeholderData: keepPreviousData,
    refetchOnWindowFocus: refetches,
    refetchOnReconnect: refetches,
  });
  const { data } = query;
  // The page that stays on the screen while the rest loads is neither sorted nor marked as sorted.
  const sort = data?.isAll ? wanted : undefined;
  const sorted = useMemo(() => sortRows(data?.rows ?? [], sort), [data, sort]);
  const start = sort ? paging.cursors.length * pageRows : 0;
  const end = start + pageRows;
  return {
    query,
    paging,
    sorting: { sort, toggle },
    rows: sorted.slice(start, end),
    next: sort ? (end < sorted.length ? String(end) : undefined) : data?.next,
    isSorting: wanted !== sort,
    /** Set if only so many rows were sorted, and the list has more. */
    sortedPart: sort && data?.next ? sorted.length : undefined,
  };
}

interface ServerTableProps<T> extends Omit<TableProps<T>, 'rows'> {
  list: ReturnType<typeof useServerList<T>>;
}

export function ServerTable<T>({ list, ...table }: ServerTableProps<T>) {
  return (
    <>
      <Loaded query={list.query}>
        {() => (
          <div>
            <div role="status">
              {list.isSorting && <Notice>{t('Loading the whole list to sort it…')}</Notice>}
              {list.sortedPart !== undefined && (
                <Notice tone="warning">
                  {t(
                    'This list is too long to sort. Only its first {count, number} rows are sorted, and the others are not shown. Narrow the list, or press the column’s title until the sorting is off.',
                    { count: list.sortedPart },
                  )}
                </Notice>
              )}
            </div>
            <Table {...table} rows={list.rows} sorting={list.sorting} />
          </div>
        )}
      </Loaded>
      <Pager paging={list.paging} next={list.next} isLoading={list.query.isPlaceholderData} />
    </>
  );
}
