// The order of a table's rows.
import { useState } from 'react';
import { language } from '../../../lib/i18n';

/** What a column sorts a row by. Rows without a value come last in both directions. */
export type SortValue<T> = (row: T) => string | number | null | undefined;

export interface Sort<T> {
  /** The column's title. */
  title: string;
  value: SortValue<T>;
  descending: boolean;
}

export interface Sorting<T> {
  /** Undefined while the rows are in the list's own order. */
  sort: Sort<T> | undefined;
  /** Sorts by a column, then reverses that, and then returns to the list's own order. */
  toggle: (first: Sort<T>) => void;
}

export function useSorting<T>(): Sorting<T> {
  const [sort, setSort] = useState<Sort<T> & { isReversed?: boolean }>();
  function toggle(first: Sort<T>) {
    if (sort?.title !== first.title) setSort(first);
    else setSort(sort.isReversed ? undefined : { ...sort, descending: !sort.descending, isReversed: true });
  }
  return { sort, toggle };
}

const collator = new Intl.Collator(language, { numeric: true });

export function sortRows<T>(rows: readonly T[], sort: Sort<T> | undefined): readonly T[] {
  if (!sort) return rows;
  return rows.toSorted((first, second) => {
    const [a, b] = [sort.value(first), sort.value(second)];
    if (a == null || b == null) return Number(a == null) - Number(b == null);
    const order = typeof a === 'string' ? collator.compare(a, String(b)) : a - Number(b);
    return sort.descending ? -order : order;
  });
}
