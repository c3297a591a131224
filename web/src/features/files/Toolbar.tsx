import {
  ArrowDown,
  ArrowDownUp,
  ArrowUp,
  CloudDownload,
  Download,
  Ellipsis,
  Eye,
  EyeOff,
  FileCode,
  FilePlus,
  FileText,
  FolderLock,
  FolderPlus,
  Images,
  Info,
  LayoutGrid,
  Link2,
  List,
  LogOut,
  Pencil,
  RotateCcw,
  Search,
  Share2,
  Trash2,
  UsersRound,
  X,
} from 'lucide-react';
import { canWrite, isTeamSpace, startDownload, zipUrl } from '../../api';
import { useIsPhone } from '../../lib/hooks';
import { t } from '../../lib/i18n';
import { navigate, routes } from '../../lib/router';
import { usePreference } from '../../lib/preference';
import {
  Button,
  Checkbox,
  IconButton,
  Menu,
  MenuChoice,
  MenuItem,
  MenuSeparator,
  toastError,
} from '../../ui';
import { copyAddress } from '../sharing/copy';
import { useMayShare } from '../sharing/rule';
import { UploadMenu } from '../uploads';
import { commandsFor, type CommandId } from './commands';
import type { OpenDialog } from './FileDialogs';
import { FollowItem } from './FollowItem';
import type { Marks } from './marks';
import type { Place } from './operations';
import { sortDirection, sortKey, systemFiles, toggleSort, view } from './order';
import type { Selection } from './selection';

const KEYS = [
  { value: 'name', label: t('Name') },
  { value: 'modified', label: t('Modified') },
  { value: 'items', label: t('Items') },
  { value: 'size', label: t('Size') },
] as const;
const DIRECTIONS = [
  { value: 'ascending', label: t('Ascending') },
  { value: 'descending', label: t('Descending') },
] as const;

function SortMenu() {
  return (
    <Menu trigger={<IconButton label={t('Sort')} icon={ArrowDownUp} />}>
      <MenuChoice label={t('Sort by')} value={usePreference(sortKey)} options={KEYS} onChange={sortKey.set} />
      <MenuSeparator />
      <MenuChoice
        label={t('Order')}
        value={usePreference(sortDirection)}
        options={DIRECTIONS}
        onChange={sortDirection.set}
      />
    </Menu>
  );
}

interface DetailsProps {
  showsDetails: boolean;
  onToggleDetails: () => void;
}

function DetailsToggle({ showsDetails, onToggleDetails }: DetailsProps) {
  return (
    <IconButton
      label={t('Details')}
      icon={Info}
      className="desktop-only"
      aria-pressed={showsDetails}
      onPress={onToggleDetails}
    />
  );
}

interface FolderToolbarProps extends DetailsProps {
  place: Place;
  /** The folder's id, once it is known. */
  id?: string;
  onDialog: (dialog: OpenDialog) => void;
}

export function FolderToolbar({ place, id, onDialog, ...details }: FolderToolbarProps) {
  const { space, path } = place;
  const isTiles = usePreference(view) === 'grid';
  const isFolder = space.kind === 'folder';
  const isOwner = space.role === 'owner';
  const mayShare = useMayShare(space) && (isOwner || path !== '');
  const isPhone = useIsPhone();
  const showsSystemFiles = usePreference(systemFiles) === 'shown';
  const newFileItems = canWrite(space) && isFolder && (
    <>
      <MenuItem icon={FileText} onAction={() => onDialog({ type: 'new-text' })}>
        {t('New text file')}
      </MenuItem>
      <MenuItem icon={FileCode} onAction={() => onDialog({ type: 'new-markdown' })}>
        {t('New Markdown file')}
      </MenuItem>
    </>
  );
  return (
    <div className="files-toolbar">
      {canWrite(space) && <UploadMenu space={space} path={path} id={id} />}
      {canWrite(space) && isFolder && (
        <Button aria-label={t('New folder')} icon={FolderPlus} onPress={() => onDialog({ type: 'create' })}>
          <span className="desktop-only">{t('New folder')}</span>
        </Button>
      )}
      {newFileItems && !isPhone && (
        <Menu
          placement="bottom start"
          trigger={
            <Button aria-label={t('New file')} icon={FilePlus}>
              <span className="files-command-label">{t('New file')}</span>
            </Button>
          }
        >
          {newFileItems}
        </Menu>
      )}
      <span className="grow" />
      <div className="files-tools">
        <SortMenu />
        <IconButton
          label={isTiles ? t('Show as list') : t('Show as grid')}
          icon={isTiles ? List : LayoutGrid}
          onPress={() => view.set(isTiles ? 'list' : 'grid')}
        />
        <DetailsToggle {...details} />
        {(isFolder || space.shared) && (
          <Menu
            trigger={
              <IconButton label={isFolder ? t('Folder actions') : t('Share actions')} icon={Ellipsis} />
            }
          >
            {isPhone && newFileItems}
            {isPhone && (
              <MenuItem icon={Info} onAction={details.onToggleDetails}>
                {t('Details')}
              </MenuItem>
            )}
            {isFolder && (
              <MenuItem icon={Images} onAction={() => navigate(routes.photos(space, path))}>
                {t('Show photos')}
              </MenuItem>
            )}
            {mayShare && (
              <MenuItem icon={Share2} onAction={() => onDialog({ type: 'share', path, kind: 'folder' })}>
                {t('Share')}
              </MenuItem>
            )}
            {isOwner && path !== '' && (
              <MenuItem icon={FolderLock} onAction={() => onDialog({ type: 'restrict', path })}>
                {t('Restrict access…')}
              </MenuItem>
            )}
            {isTeamSpace(space) && !path && (
              <MenuItem icon={UsersRound} onAction={() => onDialog({ type: 'members' })}>
                {t('Members')}
              </MenuItem>
            )}
            {isFolder && <FollowItem place={place} />}
            {isFolder && id !== undefined && (
              <MenuItem icon={Link2} onAction={() => void copyAddress({ id }, space)}>
                {t('Copy link')}
              </MenuItem>
            )}
            {isFolder && (
              <MenuItem icon={Download} onAction={() => startDownload(zipUrl(space, path))}>
                {t('Download as ZIP')}
              </MenuItem>
            )}
            {isFolder && 'serviceWorker' in navigator && (
              <MenuItem
                icon={CloudDownload}
                onAction={() =>
                  void import('../offline/actions').then(
                    ({ keepOffline }) => keepOffline(space, path),
                    toastError,
                  )
                }
              >
                {t('Make available offline')}
              </MenuItem>
            )}
            {isFolder && canWrite(space) && (
              <MenuItem icon={RotateCcw} onAction={() => navigate(routes.rewind(space, path))}>
                {t('Restore to earlier time')}
              </MenuItem>
            )}
            {isFolder && (
              <MenuItem
                icon={showsSystemFiles ? EyeOff : Eye}
                onAction={() => systemFiles.set(showsSystemFiles ? 'hidden' : 'shown')}
              >
                {showsSystemFiles ? t('Hide system files') : t('Show system files')}
              </MenuItem>
            )}
            {isOwner && !path && (
              <MenuItem icon={Pencil} onAction={() => onDialog({ type: 'rename-space' })}>
                {t('Rename space')}
              </MenuItem>
            )}
            {isOwner && !path && (
              <MenuItem icon={Search} onAction={() => onDialog({ type: 'content-search' })}>
                {t('Search inside files')}
              </MenuItem>
            )}
            {space.shared && !path && (
              <MenuItem icon={LogOut} danger onAction={() => onDialog({ type: 'decline' })}>
                {t('Decline share')}
              </MenuItem>
            )}
            {!path && space.space_kind === 'private' && (
              <MenuItem icon={Trash2} danger onAction={() => onDialog({ type: 'remove-space' })}>
                {t('Remove space')}
              </MenuItem>
            )}
          </Menu>
        )}
      </div>
    </div>
  );
}

interface SelectionToolbarProps extends DetailsProps {
  marks: Marks;
  place: Place;
  selection: Selection;
  onCommand: (id: CommandId) => void;
}

export function SelectionToolbar({ place, selection, marks, onCommand, ...details }: SelectionToolbarProps) {
  const isPhone = useIsPhone();
  const commands = commandsFor(place.space, selection.selected, marks, useMayShare(place.space));
  const direct: CommandId[] = isPhone
    ? ['download', 'delete']
    : ['share', 'download', 'move', 'copy', 'delete'];
  return (
    <div className="files-toolbar files-selection" role="group" aria-label={t('Selection')}>
      <IconButton label={t('Clear selection')} icon={X} onPress={selection.clear} />
      <span className="files-selected truncate" role="status">
        {t('{count, number} selected', { count: selection.selected.length })}
      </span>
      {commands
        .filter(({ id }) => direct.includes(id))
        .map(({ id, label, icon }) => (
          <Button key={id} variant="ghost" icon={icon} aria-label={label} onPress={() => onCommand(id)}>
            <span className="files-command-label">{label}</span>
          </Button>
        ))}
      <DetailsToggle {...details} />
      <Menu trigger={<IconButton label={t('More actions')} icon={Ellipsis} />}>
        {commands
          .filter(({ id }) => !direct.includes(id))
          .map(({ id, label, icon }) => (
            <MenuItem key={id} icon={icon} onAction={() => onCommand(id)}>
              {label}
            </MenuItem>
          ))}
        <MenuItem icon={List} onAction={selection.selectAll}>
          {t('Select all')}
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
  const sorted = (column: string) =>
    direction === 'ascending'
      ? t('{column}, sorted ascending', { column })
      : t('{column}, sorted descending', { column });
  return (
    <div className="entry-headers desktop-only">
      <Checkbox
        aria-label={t('Select all')}
        isSelected={count === total}
        isIndeterminate={count > 0 && count < total}
        onChange={(all) => (all ? selection.selectAll() : selection.clear())}
      />
      {KEYS.map(({ value, label }) => (
        <button
          key={value}
          className={`entry-header entry-header-${value}`}
          aria-label={value === key ? sorted(label) : t('Sort by {column}', { column: label })}
          onClick={() => toggleSort(value)}
        >
          {label}
          {value === key && <Arrow size={14} aria-hidden />}
        </button>
      ))}
    </div>
  );
}
