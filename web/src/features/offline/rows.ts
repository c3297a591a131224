// What the offline page lists: everything that is kept, or the part of it that is in one folder.
import type { Entry } from '../../api';
import { isWithin, joinPath } from '../../lib/paths';
import { compareByName } from '../files/order';
import { descend, keptName, type Kept, type Node } from './kept';

export interface Row extends Pick<Entry, 'name' | 'kind'> {
  space: string;
  path: string;
  kept: Kept;
  /** Missing for a folder that only leads to something that is kept. */
  node?: Node;
}

function keptRow(kept: Kept): Row {
  const { space, path, root } = kept;
  return { name: keptName(kept), kind: root.entry.kind, space, path, kept, node: root };
}

export const keptRows = (all: Kept[]) => all.map(keptRow).sort(compareByName);

const findFolder = (kept: Kept, folder: string) =>
  descend(kept.root, kept.path).find(({ node, path }) => node.children && path === folder)?.node;

export const keptFolderId = (all: Kept[], space: string | null, folder: string) =>
  all
    .filter((kept) => kept.space === space && isWithin(folder, kept.path))
    .map((kept) => findFolder(kept, folder)?.entry.id)
    .find((id) => id !== undefined);

export function folderRows(all: Kept[], space: string, folder: string): Row[] {
  const rows = all
    .filter((kept) => kept.space === space)
    .flatMap((kept): Row[] => {
      const row = (name: string, node?: Node): Row => {
        return { name, kind: node?.entry.kind ?? 'folder', space, path: joinPath(folder, name), kept, node };
      };
      if (isWithin(folder, kept.path)) {
        return (findFolder(kept, folder)?.children ?? []).map((node) => row(node.entry.name, node));
      }
      if (!isWithin(kept.path, folder)) return [];
      const [name = '', ...deeper] = kept.path.slice(folder ? folder.length + 1 : 0).split('/');
      return [row(name, deeper.length === 0 ? kept.root : undefined)];
    });
  // Something can be kept by itself and with a folder above it.
  const unique = new Map<string, Row>();
  for (const row of rows) {
    const key = `${row.kind} ${row.name}`;
    if (!unique.get(key)?.node) unique.set(key, row);
  }
  return [...unique.values()].sort(compareByName);
}
