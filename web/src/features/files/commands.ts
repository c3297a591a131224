import {
  AtSign,
  Copy,
  Download,
  FolderInput,
  GitMerge,
  History,
  Lock,
  Pencil,
  RotateCcw,
  Share2,
  Trash2,
  type LucideIcon,
} from 'lucide-react';
import { canWrite, type Entry, type Space } from '../../api';
import { isConflictedCopy } from './conflicts';

export type CommandId =
  | 'resolve'
  | 'lock'
  | 'share'
  | 'address'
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
export function commandsFor(space: Space, entries: Entry[]): Command[] {
  if (entries.length === 0) return [];
  const one = entries.length === 1 ? entries[0] : undefined;
  // A single shared file has no folder that the user could change.
  const writable = canWrite(space) && space.kind === 'folder';
  const commands: [boolean, Command][] = [
    [
      writable && !!one && isConflictedCopy(one),
      { id: 'resolve', label: 'Resolve conflict', icon: GitMerge },
    ],
    [!!one?.lock, { id: 'lock', label: 'Show lock', icon: Lock }],
    [space.role === 'owner' && !!one, { id: 'share', label: 'Share', icon: Share2 }],
    [!!one, { id: 'address', label: 'Copy address', icon: AtSign }],
    [true, { id: 'download', label: 'Download', icon: Download }],
    [writable && !!one, { id: 'rename', label: 'Rename', icon: Pencil, shortcut: 'F2' }],
    [writable, { id: 'move', label: 'Move', icon: FolderInput }],
    [true, { id: 'copy', label: 'Copy', icon: Copy }],
    [one?.kind === 'file', { id: 'versions', label: 'Version history', icon: History }],
    [writable && one?.kind === 'folder', { id: 'rewind', label: 'Restore to earlier time', icon: RotateCcw }],
    [writable, { id: 'delete', label: 'Delete', icon: Trash2, shortcut: 'Del' }],
  ];
  return commands.filter(([allowed]) => allowed).map(([, command]) => command);
}
