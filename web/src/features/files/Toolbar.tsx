import {
  ArrowDown,
  ArrowDownUp,
  ArrowUp,
  AtSign,
  Download,
  Ellipsis,
  FolderPlus,
  LayoutGrid,
  List,
  LogOut,
  Pencil,
  RotateCcw,
  Share2,
  Trash2,
  X,
} from 'lucide-react';
import { canWrite, startDownload, zipUrl } from '../../api';
import { useIsPhone } from '../../lib/hooks';
import { usePreference } from '../../lib/preference';
import { routes } from '../../lib/router';
import { Button, Checkbox, IconButton, Menu, MenuChoice, MenuItem, MenuSeparator } from '../../ui';
import { UploadMenu } from '../uploads';
import { commandsFor, type CommandId } from './commands';
import type { OpenDialog } from './FileDialogs';
import type { Place } from './operations';
import { sortDirection, sortKey, toggleSort, view } from './order';
import type { Selection } from './selection';

const KEYS = [
  { value: 'name', label: 'Name' },
  { value: 'modified', label: 'Modified' },
  { value: 'items', label: 'Items' },
  { value: 'size', label: 'Size' },
] as const;
const DIRECTIONS = [
  { value: 'ascending', label: 'Ascending' },
  { value: 'descending', label: 'Descending' },
] as const;

function SortMenu() {
  return (
    <Menu trigger={<IconButton label="Sort" icon={ArrowDownUp} />}>
      <MenuChoice label="Sort by" value={usePreference(sortKey)} options={KEYS} onChange={sortKey.set} />
      <MenuSeparator />
      <MenuChoice
        label="Order"
        value={usePreference(sortDirection)}
        options={DIRECTIONS}
        onChange={sortDirection.set}
      />
    </Menu>
  );
}

interface FolderToolbarProps {
  place: Place;
  /** The folder's id, if it has one. */
  id?: string;
  onDialog: (dialog: OpenDialog) => void;
}

export function FolderToolbar({ place, id, onDialog }: FolderToolbarProps) {
  const { space, path } = place;
  const isTiles = usePreference(view) === 'grid';
  const isFolder = space.kind === 'folder';
  const isOwner = space.role === 'owner';
  return (
    <div className="files-toolbar">
      {canWrite(space) && <UploadMenu space={space} path={path} />}
      {canWrite(space) && isFolder && (
        <Button aria-label="New folder" icon={FolderPlus} onPress={() => onDialog({ type: 'create' })}>
          <span className="desktop-only">New folder</span>
        </Button>
      )}
      <span className="grow" />
      <div className="files-tools">
        <SortMenu />
        <IconButton
          label={isTiles ? 'Show as list' : 'Show as grid'}
          icon={isTiles ? List : LayoutGrid}
          onPress={() => view.set(isTiles ? 'list' : 'grid')}
        />
        {(isFolder || space.shared) && (
          <Menu
            trigger={<IconButton label={isFolder ? 'Folder actions' : 'Share actions'} icon={Ellipsis} />}
          >
            {isOwner && (
              <MenuItem icon={Share2} onAction={() => onDialog({ type: 'share', path, kind: 'folder' })}>
                Share
              </MenuItem>
            )}
            {isFolder && (
              <MenuItem
                icon={AtSign}
                onAction={() =>
                  onDialog({ type: 'address', id, url: routes.files(space, path, undefined, id) })
                }
              >
                Copy address
              </MenuItem>
            )}
            {isFolder && (
              <MenuItem icon={Download} onAction={() => startDownload(zipUrl(space, path))}>
                Download as ZIP
              </MenuItem>
            )}
            {isFolder && canWrite(space) && (
              <MenuItem icon={RotateCcw} onAction={() => onDialog({ type: 'rewind', path })}>
                Restore to earlier time
              </MenuItem>
            )}
            {isOwner && !path && (
              <MenuItem icon={Pencil} onAction={() => onDialog({ type: 'rename-space' })}>
                Rename space
              </MenuItem>
            )}
            {space.shared && !path && (
              <MenuItem icon={LogOut} danger onAction={() => onDialog({ type: 'decline' })}>
                Decline share
              </MenuItem>
            )}
            {!path && space.space_kind === 'private' && (
              <MenuItem icon={Trash2} danger onAction={() => onDialog({ type: 'remove-space' })}>
                Remove space
              </MenuItem>
            )}
          </Menu>
        )}
      </div>
    </div>
  );
}

interface SelectionToolbarProps {
  place: Place;
  selection: Selection;
  onCommand: (id: CommandId) => void;
}

export function SelectionToolbar({ place, selection, onCommand }: SelectionToolbarProps) {
  const isPhone = useIsPhone();
  const commands = commandsFor(place.space, selection.selected);
  const direct: CommandId[] = isPhone
    ? ['download', 'delete']
    : ['share', 'download', 'move', 'copy', 'delete'];
  return (
    <div className="files-toolbar files-selection" role="group" aria-label="Selection">
      <IconButton label="Clear selection" icon={X} onPress={selection.clear} />
      <span className="files-selected truncate" role="status">
        {selection.selected.length.toLocaleString()} selected
      </span>
      {commands
        .filter(({ id }) => direct.includes(id))
        .map(({ id, label, icon }) => (
          <Button key={id} variant="ghost" icon={icon} aria-label={label} onPress={() => onCommand(id)}>
            <span className="files-command-label">{label}</span>
          </Button>
        ))}
      <Menu trigger={<IconButton label="More actions" icon={Ellipsis} />}>
        {commands
          .filter(({ id }) => !direct.includes(id))
          .map(({ id, label, icon }) => (
            <MenuItem key={id} icon={icon} onAction={() => onCommand(id)}>
              {label}
            </MenuItem>
          ))}
        <MenuItem icon={List} onAction={selection.selectAll}>
          Select all
        </MenuItem>
      </Menu>
    </div>
  );
}

export function ColumnHeaders({ selection, total }: { selection: Selection; total: number }) {
  const key = usePreference(sortKey);
  const direction = usePreference(sortDirection);
  const Arrow = direction === 'ascending' ? ArrowUp : ArrowDown;
  const count = selection.selected.length;
  return (
    <div className="entry-headers desktop-only">
      <Checkbox
        aria-label="Select all"
        isSelected={count === total}
        isIndeterminate={count > 0 && count < total}
        onChange={(all) => (all ? selection.selectAll() : selection.clear())}
      />
      {KEYS.map(({ value, label }) => (
        <button
          key={value}
          className={`entry-header entry-header-${value}`}
          aria-label={value === key ? `${label}, sorted ${direction}` : `Sort by ${label}`}
          onClick={() => toggleSort(value)}
        >
          {label}
          {value === key && <Arrow size={14} aria-hidden />}
        </button>
      ))}
    </div>
  );
}
