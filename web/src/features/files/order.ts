import type { Entry } from '../../api';
import { preference } from '../../lib/preference';

export const sortKey = preference('sort', ['name', 'modified', 'items', 'size']);
export const sortDirection = preference('direction', ['ascending', 'descending']);
export const view = preference('view', ['list', 'grid']);
export const systemFiles = preference('system-files', ['hidden', 'shown']);

export type SortKey = ReturnType<typeof sortKey.get>;

type Named = Pick<Entry, 'name' | 'kind'>;

const collator = new Intl.Collator(undefined, { numeric: true });

/** Folders first, then names as people read them: "2" before "10". */
export function compareByName(a: Named, b: Named): number {
  if (a.kind !== b.kind) return a.kind === 'folder' ? -1 : 1;
  return collator.compare(a.name, b.name);
}

/** Merges entries into a list that is in name order. It searches, because comparing names is slow. */
export function mergeByName(sorted: Entry[], additions: Entry[]): Entry[] {
  const merged: Entry[] = [];
  let copied = 0;
  for (const entry of additions.toSorted(compareByName)) {
    let [low, high] = [copied, sorted.length];
    // Neighbours in a page usually stay neighbours, so the first probe is at the previous position.
    for (let probe = low; low < high; probe = (low + high) >>> 1) {
      if (compareByName(sorted[probe] as Entry, entry) <= 0) low = probe + 1;
      else high = probe;
    }
    while (copied < low) merged.push(sorted[copied++] as Entry);
    merged.push(entry);
  }
  return merged.concat(sorted.slice(copied));
}

/** A folder's size is unknown while its space is being indexed, and if it is closed to the user. */
export function hasSize(entry: Entry): boolean {
  return entry.kind === 'file' || (entry.tag !== undefined && entry.restricted !== 'closed');
}

/** The files and folders below a folder, at any depth. */
export function itemCount({ files = 0, folders = 0 }: Entry): number {
  return files + folders;
}

const SORT_VALUES = {
  modified: (entry: Entry) => entry.modified_ms ?? 0,
  items: itemCount,
  size: (entry: Entry) => entry.bytes,
};

/** Reorders a list that is in name order. Folders stay first. */
export function sortEntries(byName: Entry[], key: SortKey, descending: boolean): Entry[] {
  if (key === 'name' && !descending) return byName;
  const sort = (kind: Entry['kind']) => {
    const group = byName.filter((entry) => entry.kind === kind);
    return key === 'name'
      ? group.reverse()
      : group.sort((a, b) => (descending ? -1 : 1) * (SORT_VALUES[key](a) - SORT_VALUES[key](b)));
  };
  return sort('folder').concat(sort('file'));
}

/** Sorts by `key`, or reverses the order if it is the key already. */
export function toggleSort(key: SortKey): void {
  const descending = key === sortKey.get() ? sortDirection.get() === 'ascending' : key !== 'name';
  sortKey.set(key);
  sortDirection.set(descending ? 'descending' : 'ascending');
}
