import type { ReactNode } from 'react';
import { t } from '../../../lib/i18n';

export interface Column<T> {
  title: string;
  cell: (row: T) => ReactNode;
  /** "number" aligns to the right. "actions" also hides the title. */
  kind?: 'number' | 'actions';
  desktopOnly?: boolean;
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

export function Table<T>({ label, columns, rows, rowKey, empty }: TableProps<T>) {
  if (rows.length === 0) return <p className="table-empty muted">{empty}</p>;
  return (
    <div className="table-scroll" role="group" aria-label={t('{label} table', { label })} tabIndex={0}>
      <table className="table" aria-label={label}>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column.title} scope="col" className={classes(column)}>
                <span className={column.kind === 'actions' ? 'visually-hidden' : ''}>{column.title}</span>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row, index) => (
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
