import type { Schemas } from '../../api';
import { t } from '../../lib/i18n';
import { baseName, parentPath } from '../../lib/paths';
import { displayName } from '../../ui';
import { describeAuthor } from './author';

export type Change = Schemas['Activity'];

const VERBS: Record<Change['kind'], string> = {
  saved: t('Saved'),
  deleted: t('Deleted'),
  moved: t('Moved or renamed'),
  folder_created: t('Folder created'),
  folder_removed: t('Folder deleted'),
};

function describeAction({ kind, path, from, restored }: Change, root: string): string {
  const folder = parentPath(path);
  const inFolder = (action: string) => (folder ? t('{action} in {folder}', { action, folder }) : action);
  if (restored) return inFolder(kind === 'saved' ? t('Restored') : t('Folder restored'));
  if (kind !== 'moved' || from === undefined) return inFolder(VERBS[kind]);
  const name = baseName(from);
  if (parentPath(from) === folder) return inFolder(t('Renamed from “{name}”', { name }));
  const places = { from: parentPath(from) || root, to: folder || root };
  return name === baseName(path)
    ? t('Moved from {from} to {to}', places)
    : t('Moved from {from} to {to}, and renamed from “{name}”', { ...places, name });
}

/** "Folder deleted in work · 3 files · alice on laptop". `root` is the name of the space. */
export function describeChange(change: Change, root: string): string {
  const files =
    change.files !== undefined && t('{count, plural, one {# file} other {# files}}', { count: change.files });
  return [displayName(describeAction(change, root)), files, describeAuthor(change)]
    .filter(Boolean)
    .join(' · ');
}
