// What a visitor has chosen for an upload link, before it is sent.
import type { Picked } from '../features/uploads/item';

/** The same names as `is_system_litter` on the server. */
const LITTER = /^(\.DS_Store|Thumbs\.db|desktop\.ini|__MACOSX|\._.+|~\$.+|\.~lock\..*#)$/i;

export const isLitter = ({ path }: Picked) => path.split('/').some((name) => LITTER.test(name));

/** The chosen folder that an item is or lies in. */
export function folderOf({ path, file }: Picked): string | undefined {
  return path.includes('/') || !file ? path.split('/')[0] : undefined;
}

/** Leaves out litter, and files that are chosen twice. */
export function withPicked(chosen: readonly Picked[], added: readonly Picked[]): Picked[] {
  const key = ({ path, file }: Picked) => JSON.stringify([path, file?.size, file?.lastModified]);
  const all = [...chosen, ...added.filter((item) => !isLitter(item))];
  return [...new Map(all.map((item) => [key(item), item])).values()];
}

export const totalBytes = (items: readonly Picked[]) =>
  items.reduce((sum, { file }) => sum + (file?.size ?? 0), 0);

export interface Group {
  name: string;
  kind: 'file' | 'folder';
  items: Picked[];
}

/** One group for each folder, and one for each file outside folders. */
export function grouped(items: readonly Picked[]): Group[] {
  const groups = new Map<string | Picked, Group>();
  for (const item of items) {
    const folder = folderOf(item);
    const group: Group = groups.get(folder ?? item) ?? {
      name: folder ?? item.path,
      kind: folder === undefined ? 'file' : 'folder',
      items: [],
    };
    group.items.push(item);
    groups.set(folder ?? item, group);
  }
  return [...groups.values()];
}
