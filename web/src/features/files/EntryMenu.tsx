import { Eye, FolderOpen, SquareCheck } from 'lucide-react';
import { useRef } from 'react';
import { Menu, MenuSection, Popover } from 'react-aria-components';
import type { Entry } from '../../api';
import { useBack } from '../../lib/back';
import { useIsPhone } from '../../lib/hooks';
import { t } from '../../lib/i18n';
import { joinPath } from '../../lib/paths';
import { Dialog, displayName, MenuItem } from '../../ui';
import { OfflineItem } from '../offline/OfflineItem';
import { useMayShare } from '../sharing/rule';
import { commandsFor, type CommandId } from './commands';
import type { MenuRequest } from './EntryGrid';
import type { Marks } from './marks';
import { describe, type Place } from './operations';
import './entry-menu.css';

interface EntryMenuProps {
  place: Place;
  request: MenuRequest;
  marks: Marks;
  onOpen: (entry: Entry) => void;
  /** Given where there is no checkbox to select with. */
  onSelect?: () => void;
  onCommand: (id: CommandId, entries: Entry[]) => void;
  onClose: () => void;
}

const GROUPS = {
  attention: ['resolve', 'lock'],
  handOn: ['share', 'restrict', 'address', 'send', 'download'],
  change: ['edit', 'rename', 'move', 'copy'],
  inspect: ['details', 'comments', 'versions', 'rewind', 'favourite'],
  remove: ['delete'],
} satisfies Record<string, CommandId[]>;

/** The context menu, or a bottom sheet on phones. One menu serves all rows, which keeps rows cheap. */
export function EntryMenu({ place, request, marks, onOpen, onSelect, onCommand, onClose }: EntryMenuProps) {
  const anchor = useRef<HTMLDivElement>(null);
  const isPhone = useIsPhone();
  useBack(onClose, !isPhone);
  const { entries, x, y, alignEnd } = request;
  const one = entries.length === 1 ? entries[0] : undefined;
  const commands = commandsFor(place.space, entries, marks, useMayShare(place.space));
  const items = (group: CommandId[]) =>
    commands
      .filter(({ id }) => group.includes(id))
      .map(({ id, label, icon, shortcut }) => (
        <MenuItem
          key={id}
          icon={icon}
          shortcut={shortcut}
          danger={id === 'delete'}
          onAction={() => onCommand(id, entries)}
        >
          {label}
        </MenuItem>
      ));
  const menu = (
    <Menu
      className="menu entry-menu"
      aria-label={t('Actions for {items}', { items: describe(entries) })}
      autoFocus={isPhone || 'first'}
      onClose={onClose}
    >
      <MenuSection className="entry-menu-list">
        {one && !isPhone && (
          <MenuItem icon={one.kind === 'folder' ? FolderOpen : Eye} onAction={() => onOpen(one)}>
            {one.kind === 'folder' ? t('Open') : t('Preview')}
          </MenuItem>
        )}
        {items(GROUPS.attention)}
      </MenuSection>
      <MenuSection className="entry-menu-tiles">{items(GROUPS.handOn)}</MenuSection>
      <MenuSection className="entry-menu-tiles">{items(GROUPS.change)}</MenuSection>
      <MenuSection className="entry-menu-list">
        {items(GROUPS.inspect)}
        {one && <OfflineItem space={place.space} path={joinPath(place.path, one.name)} entry={one} />}
        {onSelect && (
          <MenuItem icon={SquareCheck} onAction={onSelect}>
            {t('Select')}
          </MenuItem>
        )}
      </MenuSection>
      <MenuSection className="entry-menu-list">{items(GROUPS.remove)}</MenuSection>
    </Menu>
  );
  if (isPhone) {
    return (
      <Dialog title={one ? displayName(one.name) : describe(entries)} onClose={onClose}>
        {menu}
      </Dialog>
    );
  }
  // Opens upwards in the lower half of the window, where the menu has more room.
  const edge = y > innerHeight / 2 ? 'bottom' : 'top';
  return (
    <>
      <div ref={anchor} className="menu-anchor" style={{ left: x, top: y }} />
      <Popover
        className="popover"
        aria-label={t('Actions')}
        isOpen
        onOpenChange={onClose}
        triggerRef={anchor}
        placement={`${alignEnd ? 'left' : 'right'} ${edge}`}
        offset={0}
      >
        {menu}
      </Popover>
    </>
  );
}
