import { Search } from 'lucide-react';
import { useState } from 'react';
import { useDebounced } from '../../../lib/hooks';
import { t } from '../../../lib/i18n';
import type { AdminQuery } from './api';
import { REQUEST_ROWS, ServerTable, useServerList } from './ServerTable';
import type { TableProps } from './Table';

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
  async function load(after: string | undefined, limit: number) {
    // The last row only tells whether a next page exists. The server would not return it beyond its own limit.
    const shown = Math.min(limit, REQUEST_ROWS - 1);
    const rows = await query({ search, after, limit: shown + 1 }).queryFn();
    const last = rows.length > shown ? rows[shown - 1] : undefined;
    return { rows: rows.slice(0, shown), next: last && table.rowKey(last) };
  }
  const list = useServerList({ queryKey: query({ search }).queryKey, load, pageRows: PAGE_ROWS });
  return (
    <div className="stack">
      {searchLabel && <SearchField label={searchLabel} value={typed} onChange={setTyped} />}
      <ServerTable {...table} list={list} empty={search ? t('Nothing matches this search.') : empty} />
    </div>
  );
}
