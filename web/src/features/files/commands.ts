import {
  Copy,
  Download,
  FilePen,
  FolderInput,
  FolderLock,
  GitMerge,
  History,
  Info,
  Link2,
  Lock,
  MessageSquare,
  Pencil,
  RotateCcw,
  Send,
  Share2,
  Star,
  StarOff,
  Trash2,
  type LucideIcon,
} from 'lucide-react';
import { canWrite, type Entry, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { isEditable } from '../preview/kind';
import { canSendFiles } from '../sharing/send';
import { isConflictedCopy } from './conflicts';
import type { Marks } from './marks';
import { isReadOnly } from './restricted';

export type CommandId =
  | 'resolve'
  | 'lock'
  | 'edit'
  | 'details'
  | 'comments'
  | 'favourite'
  | 'share'
  | 'restrict'
  | 'address'
  | 'send'
  | 'download'
  | 'rename'
  | 'move'
  | 'copy'
  | 'versions'
  | 'rewind'
  | 'delete';

export interface Command {
  id: CommandId;
  label: string;
  icon: LucideIcon;
  shortcut?: string;
}

/** What the user may do with some entries. Menus, the toolbar and the keyboard all use this list. */
export function commandsFor(space: Space, entries: Entry[], marks: Marks, mayShare: boolean): Command[] {
  if (entries.length === 0) return [];
  const one = entries.length === 1 ? entries[0] : undefined;
  // A single shared file has no folder that the user could change.
  const writable = canWrite(space) && space.kind === 'folder' && !entries.some(isReadOnly);
  const isClosed = entries.every(({ restricted }) => restricted === 'closed');
  const isFavourite = !!one && marks.favourites.has(one.id);
  const commands: [boolean, Command][] = [
    [
      writable && !!one && isConflictedCopy(one),
      { id: 'resolve', label: t('Resolve conflict'), icon: GitMerge },
    ],
    [!!one?.lock, { id: 'lock', label: t('Show lock'), icon: Lock }],
    [
      canWrite(space) && one?.kind === 'file' && isEditable(one),
      { id: 'edit', label: t('Edit'), icon: FilePen },
    ],
    [mayShare && !!one && !isReadOnly(one), { id: 'share', label: t('Share'), icon: Share2 }],
    [
      space.role === 'owner' && one?.kind === 'folder',
      { id: 'restrict', label: t('Restrict access…'), icon: FolderLock },
    ],
    [!!one, { id: 'address', label: t('Copy link'), icon: Link2 }],
    [canSendFiles && one?.kind === 'file', { id: 'send', label: t('Send file'), icon: Send }],
    [!isClosed, { id: 'download', label: t('Download'), icon: Download }],
    [!!one, { id: 'details', label: t('Details'), icon: Info }],
    [one?.kind === 'file', { id: 'comments', label: t('Comments'), icon: MessageSquare }],
    [!!one && !isFavourite && !isClosed, { id: 'favourite', label: t('Add to favourites'), icon: Star }],
    [isFavourite, { id: 'favourite', label: t('Remove from favourites'), icon: StarOff }],
    [writable && !!one, { id: 'rename', label: t('Rename'), icon: Pencil, shortcut: 'F2' }],
    [writable, { id: 'move', label: t('Move'), icon: FolderInput }],
    // The server refuses to copy a restricted folder, because the copy would be open.
    [!entries.some(({ restricted }) => restricted), { id: 'copy', label: t('Copy'), icon: Copy }],
    [one?.kind === 'file', { id: 'versions', label: t('Version history'), icon: History }],
    [
      writable && one?.kind === 'folder',
      { id: 'rewind', label: t('Restore to earlier time'), icon: RotateCcw },
    ],
    [writable, { id: 'delete', label: t('Delete'), icon: Trash2, shortcut: 'Del' }],
  ];
  return commands.filter(([allowed]) => allowed).map(([, command]) => command);
}
