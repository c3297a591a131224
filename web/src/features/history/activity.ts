import type { Schemas } from '../../api';
import { formatCount } from '../../lib/format';
import { baseName, parentPath } from '../../lib/paths';
import { displayName } from '../../ui';
import { describeAuthor } from './author';

export type Change = Schemas['Activity'];

const VERBS: Record<Change['kind'], string> = {
  saved: 'Saved',
  deleted: 'Deleted',
  moved: 'Moved or renamed',
  folder_created: 'Folder created',
  folder_removed: 'Folder deleted',
};

function describeAction({ kind, path, from, restored }: Change, root: string): string {
  const folder = parentPath(path);
  const inFolder = (text: string) => (folder ? `${text} in ${folder}` : text);
  if (restored) return inFolder(kind === 'saved' ? 'Restored' : 'Folder restored');
  if (kind !== 'moved' || from === undefined) return inFolder(VERBS[kind]);
  if (parentPath(from) === folder) return inFolder(`Renamed from “${baseName(from)}”`);
  const move = `Moved from ${parentPath(from) || root} to ${folder || root}`;
  return baseName(from) === baseName(path) ? move : `${move}, and renamed from “${baseName(from)}”`;
}

/** "Folder deleted in work · 3 files · alice on laptop". `root` is the name of the space. */
export function describeChange(change: Change, root: string): string {
  const files = change.files !== undefined && formatCount(change.files, 'file');
  return [displayName(describeAction(change, root)), files, describeAuthor(change)]
    .filter(Boolean)
    .join(' · ');
}
