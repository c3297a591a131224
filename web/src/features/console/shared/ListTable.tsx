import { useState } from 'react';
import { t } from '../../../lib/i18n';
import { PAGE_ROWS, SearchField } from './PagedTable';
import { Pager, useCursors } from './Pager';
import { sortRows, useSorting } from './sorting';
import { Table, type TableProps } from './Table';

interface ListTableProps<T> extends TableProps<T> {
  search?: { label: string; text: (row: T) => string };
}

/** Pages, searches and sorts a list that the server returns whole. */
export function ListTable<T>({ rows, search, empty, ...table }: ListTableProps<T>) {
  const [typed, setTyped] = useState('');
  const wanted = typed.trim().toLowerCase();
  const found = search ? rows.filter((row) => search.text(row).toLowerCase().includes(wanted)) : rows;
  const sorting = useSorting<T>();
  const paging = useCursors(JSON.stringify([wanted, sorting.sort]));
  const start = paging.cursors.length * PAGE_ROWS;
  const end = start + PAGE_ROWS;
  return (
    <div className="stack">
      {search && <SearchField label={search.label} value={typed} onChange={setTyped} />}
      <Table
        {...table}
        rows={sortRows(found, sorting.sort).slice(start, end)}
        sorting={sorting}
        empty={wanted ? t('Nothing matches this search.') : empty}
      />
      <Pager paging={paging} next={end < found.length ? String(end) : undefined} isLoading={false} />
    </div>
  );
}
