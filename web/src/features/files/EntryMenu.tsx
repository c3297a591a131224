import { CloudDownload, CloudOff, Eye, FolderOpen, SquareCheck } from 'lucide-react';
import { useRef } from 'react';
import { Menu, Popover } from 'react-aria-components';
import type { Entry } from '../../api';
import { t } from '../../lib/i18n';
import { joinPath } from '../../lib/paths';
import { MenuItem, MenuSeparator } from '../../ui';
import { useOfflineFile } from '../offline';
import { useMayShare } from '../sharing/rule';
import { commandsFor, type CommandId } from './commands';
import type { MenuRequest } from './EntryGrid';
import type { Marks } from './marks';
import { describe, type Place } from './operations';

function OfflineItem({ place, entry }: { place: Place; entry: Entry }) {
  const { supported, saved, toggle } = useOfflineFile(place.space, joinPath(place.path, entry.name), entry);
  if (!supported) return null;
  return (
    <MenuItem icon={saved ? CloudOff : CloudDownload} onAction={toggle}>
      {saved ? t('Remove offline copy') : t('Make available offline')}
    </MenuItem>
  );
}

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

/** The context menu. One menu serves all rows, which keeps rows cheap. */
export function EntryMenu({ place, request, marks, onOpen, onSelect, onCommand, onClose }: EntryMenuProps) {
  const anchor = useRef<HTMLDivElement>(null);
  const { entries, x, y, alignEnd } = request;
  const one = entries.length === 1 ? entries[0] : undefined;
  const commands = commandsFor(place.space, entries, marks, useMayShare(place.space));
  const items = (danger: boolean) =>
    commands
      .filter(({ id }) => (id === 'delete') === danger)
      .map(({ id, label, icon, shortcut }) => (
        <MenuItem
          key={id}
          icon={icon}
          shortcut={shortcut}
          danger={danger}
          onAction={() => onCommand(id, entries)}
        >
          {label}
        </MenuItem>
      ));
  const dangerous = items(true);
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
        <Menu
          className="menu"
          aria-label={t('Actions for {items}', { items: describe(entries) })}
          autoFocus="first"
          onClose={onClose}
        >
          {one && (
            <MenuItem icon={one.kind === 'folder' ? FolderOpen : Eye} onAction={() => onOpen(one)}>
              {one.kind === 'folder' ? t('Open') : t('Preview')}
            </MenuItem>
          )}
          {onSelect && (
            <MenuItem icon={SquareCheck} onAction={onSelect}>
              {t('Select')}
            </MenuItem>
          )}
          {items(false)}
          {one?.kind === 'file' && <OfflineItem place={place} entry={one} />}
          {dangerous.length > 0 && <MenuSeparator />}
          {dangerous}
        </Menu>
      </Popover>
    </>
  );
}
