import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Search } from 'lucide-react';
import { useState } from 'react';
import { useDebounced } from '../../../lib/hooks';
import { t } from '../../../lib/i18n';
import type { AdminQuery } from './api';
import { Loaded } from './layout';
import { Pager, useCursors } from './Pager';
import { Table, type TableProps } from './Table';

export const PAGE_ROWS = 50;

interface SearchFieldProps {
  label: string;
  value: string;
  onChange: (value: string) => void;
}

export function SearchField({ label, value, onChange }: SearchFieldProps) {
  return (
    <div className="search-box table-search">
      <Search size={16} aria-hidden />
      <input
        type="search"
        className="input"
        aria-label={label}
        placeholder={label}
        autoCapitalize="none"
        value={value}
        onChange={(event) => onChange(event.target.value)}
      />
    </div>
  );
}

interface PagedTableProps<T> extends Omit<TableProps<T>, 'rows' | 'rowKey'> {
  /** The query for one page of rows. */
  query: (page: { after?: string; limit?: number; search?: string }) => AdminQuery<T[]>;
  /** The row's value for `after`. It must be unique. */
  rowKey: (row: T) => string;
  /** Leave it out for a table without a search field. */
  searchLabel?: string;
}

/** A table that the server pages and searches. */
export function PagedTable<T>({ query, searchLabel, empty, ...table }: PagedTableProps<T>) {
  const [typed, setTyped] = useState('');
  const search = useDebounced(typed.trim()) || undefined;
  const paging = useCursors(JSON.stringify(query({ search }).queryKey));
  const page = useQuery({
    // One more row than is shown tells whether a next page exists.
    ...query({ search, after: paging.cursor, limit: PAGE_ROWS + 1 }),
    placeholderData: keepPreviousData,
  });
  const last = page.data && page.data.length > PAGE_ROWS ? page.data[PAGE_ROWS - 1] : undefined;
  return (
    <div className="stack">
      {searchLabel && <SearchField label={searchLabel} value={typed} onChange={setTyped} />}
      <Loaded query={page}>
        {(rows) => (
          <Table
            {...table}
            rows={rows.slice(0, PAGE_ROWS)}
            empty={search ? t('Nothing matches this search.') : empty}
          />
        )}
      </Loaded>
      <Pager paging={paging} next={last && table.rowKey(last)} isLoading={page.isPlaceholderData} />
    </div>
  );
}
