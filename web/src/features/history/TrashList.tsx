import { useState, type ReactNode } from 'react';
import { Button as AriaButton } from 'react-aria-components';
import { canWrite, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { Button, displayName, ErrorState, FileIcon, Name, Notice, Skeleton } from '../../ui';
import { useMorePages, type Pages } from './paging';

const ENTRIES_PER_LOAD = 10_000;
const ROWS_PER_PAGE = 100;

interface TrashQuery extends Pages {
  error: Error | null;
  isPending: boolean;
  isSuccess: boolean;
  refetch: () => Promise<unknown>;
}

/** Loads pages of the trash up to a limit, which the user can raise. `loaded` is the number of entries so far. */
export function useTrashPaging(query: TrashQuery, loaded: number) {
  const [loadLimit, setLoadLimit] = useState(ENTRIES_PER_LOAD);
  const [rowLimit, setRowLimit] = useState(ROWS_PER_PAGE);
  const wantsMore = loaded < loadLimit;
  useMorePages(query, wantsMore);
  return {
    query,
    loaded,
    wantsMore,
    rowLimit,
    showMore: () => setRowLimit(rowLimit + ROWS_PER_PAGE),
    loadMore: () => setLoadLimit(loaded + ENTRIES_PER_LOAD),
  };
}

interface TrashListProps<Row> {
  paging: ReturnType<typeof useTrashPaging>;
  noun: 'file' | 'item';
  rows: Row[];
  renderRow: (row: Row) => ReactNode;
  empty: ReactNode;
}

export function TrashList<Row>({ paging, noun, rows, renderRow, empty }: TrashListProps<Row>) {
  const { query, loaded, wantsMore, rowLimit, showMore, loadMore } = paging;
  return (
    <>
      {rows.length > 0 && (
        <ul className="list" aria-label={t('Deleted files')}>
          {rows.slice(0, rowLimit).map(renderRow)}
        </ul>
      )}
      {rows.length > rowLimit && <Button onPress={showMore}>{t('Show more')}</Button>}
      {query.error && <ErrorState error={query.error} onRetry={query.refetch} />}
      {!query.error && (query.isPending || (query.hasNextPage && wantsMore)) && <Skeleton />}
      {query.hasNextPage && !wantsMore && (
        <>
          <Notice>
            {noun === 'file'
              ? t('This list covers the first {count, plural, one {# file} other {# files}} in the trash.', {
                  count: loaded,
                })
              : t('This list covers the first {count, plural, one {# item} other {# items}} in the trash.', {
                  count: loaded,
                })}
          </Notice>
          <Button onPress={loadMore}>{noun === 'file' ? t('Load more files') : t('Load more items')}</Button>
        </>
      )}
      {query.isSuccess && !query.hasNextPage && rows.length === 0 && empty}
    </>
  );
}

interface TrashRowProps {
  space: Space;
  name: string;
  kind: 'file' | 'folder';
  details: ReactNode;
  restore: { isPending: boolean; mutate: () => void };
  /** Without it, the row cannot be opened. */
  onOpen?: () => void;
  /** Further buttons. */
  children?: ReactNode;
}

export function TrashRow({ space, name, kind, details, restore, onOpen, children }: TrashRowProps) {
  const label = (
    <>
      <FileIcon name={name} kind={kind} />
      <span className="grow">
        <Name>{name}</Name>
        {details}
      </span>
    </>
  );
  return (
    <li className="list-row">
      {onOpen ? (
        <AriaButton className="history-folder grow" onPress={onOpen}>
          {label}
        </AriaButton>
      ) : (
        label
      )}
      {canWrite(space) && (
        <Button
          aria-label={t('Restore {name}', { name: displayName(name) })}
          isPending={restore.isPending}
          onPress={() => restore.mutate()}
        >
          {t('Restore')}
        </Button>
      )}
      {children}
    </li>
  );
}
