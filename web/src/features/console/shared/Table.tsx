import { ArrowDown, ArrowUp, ChevronsUpDown } from 'lucide-react';
import type { ReactNode } from 'react';
import { t } from '../../../lib/i18n';
import { sortRows, useSorting, type Sorting, type SortValue } from './sorting';

export interface Column<T> {
  title: string;
  cell: (row: T) => ReactNode;
  /** "number" aligns to the right. "actions" also hides the title. */
  kind?: 'number' | 'actions';
  desktopOnly?: boolean;
  /** Makes the column sortable. A plain `Table` that shows only a part of its list must not have it. */
  sort?: SortValue<T>;
}

export interface TableProps<T> {
  label: string;
  columns: readonly Column<T>[];
  rows: readonly T[];
  rowKey: (row: T, index: number) => string;
  /** Shown when there are no rows. */
  empty: string;
}

function classes<T>({ kind, desktopOnly }: Column<T>): string {
  return `${kind ? `cell-${kind}` : ''} ${desktopOnly ? 'desktop-only' : ''}`;
}

interface HeaderProps<T> {
  column: Column<T>;
  rows: readonly T[];
  sorting: Sorting<T>;
}

function Header<T>({ column, rows, sorting: { sort, toggle } }: HeaderProps<T>) {
  const { title, kind, sort: value } = column;
  const order = sort?.title === title ? (sort.descending ? 'descending' : 'ascending') : undefined;
  const Icon = order ? { ascending: ArrowUp, descending: ArrowDown }[order] : ChevronsUpDown;
  return (
    <th scope="col" className={classes(column)} aria-sort={order}>
      {value ? (
        <button
          type="button"
          className="table-sort"
          // Texts begin with A, and numbers and dates with the largest or newest.
          onClick={() =>
            toggle({ title, value, descending: !rows.some((row) => typeof value(row) === 'string') })
          }
        >
          {title}
          <Icon size={12} aria-hidden />
        </button>
      ) : (
        <span className={kind === 'actions' ? 'visually-hidden' : ''}>{title}</span>
      )}
    </th>
  );
}

/** A table that pages its list passes `sorting`, and rows that are already in that order. */
export function Table<T>({
  label,
  columns,
  rows,
  rowKey,
  empty,
  sorting,
}: TableProps<T> & { sorting?: Sorting<T> }) {
  const own = useSorting<T>();
  if (rows.length === 0) return <p className="table-empty muted">{empty}</p>;
  return (
    <div className="table-scroll" role="group" aria-label={t('{label} table', { label })} tabIndex={0}>
      <table className="table" aria-label={label}>
        <thead>
          <tr>
            {columns.map((column) => (
              <Header key={column.title} column={column} rows={rows} sorting={sorting ?? own} />
            ))}
          </tr>
        </thead>
        <tbody>
          {sortRows(rows, own.sort).map((row, index) => (
            <tr key={rowKey(row, index)}>
              {columns.map((column) => (
                <td key={column.title} className={classes(column)}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
