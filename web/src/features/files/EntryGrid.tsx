import { useVirtualizer } from '@tanstack/react-virtual';
import {
  useEffect,
  useLayoutEffect,
  useRef,
  useState,
  type KeyboardEvent,
  type MouseEvent,
  type SyntheticEvent,
} from 'react';
import { canWrite, type Entry } from '../../api';
import { useIsPhone } from '../../lib/hooks';
import { t } from '../../lib/i18n';
import type { CommandId } from './commands';
import { startDrag } from './drag';
import { EntryRow } from './EntryRow';
import type { Marks } from './marks';
import { placeName, type Place } from './operations';
import { usePosition } from './position';
import type { Selection } from './selection';

const TILE = { width: 168, height: 196 };
const TYPE_AHEAD_MS = 800;
/** Rows that only scroll past are not reported as visible. */
const SETTLE_MS = 120;

export interface MenuRequest {
  entries: Entry[];
  x: number;
  y: number;
  alignEnd: boolean;
}

interface EntryGridProps {
  place: Place;
  entries: Entry[];
  selection: Selection;
  marks: Marks;
  isTiles: boolean;
  /** No more pages are to come. */
  isComplete: boolean;
  /** The subfolder from which the user came up. */
  cameFrom: string | undefined;
  onVisibleFiles: (names: string[]) => void;
  onOpen: (entry: Entry) => void;
  onCommand: (id: CommandId, entries: Entry[]) => void;
  onMenu: (request: MenuRequest) => void;
}

/** The virtualized list or grid. It holds the focus itself, so rows can come and go while scrolling. */
export function EntryGrid(props: EntryGridProps) {
  const { place, entries, selection, marks, isTiles, onVisibleFiles, onOpen, onCommand, onMenu } = props;
  const scroller = useRef<HTMLDivElement>(null);
  const isTouch = useRef(false);
  const typed = useRef({ text: '', at: 0 });
  const [width, setWidth] = useState(0);
  const isPhone = useIsPhone();
  const columns = isTiles ? Math.max(2, Math.floor(width / TILE.width)) : 1;
  const lineHeight = isTiles ? TILE.height : isPhone ? 60 : 46;
  const lines = useVirtualizer({
    count: Math.ceil(entries.length / columns),
    getScrollElement: () => scroller.current,
    estimateSize: () => lineHeight,
    overscan: isTiles ? 1 : 6,
    paddingEnd: 88,
  });
  useLayoutEffect(() => lines.measure(), [lines, lineHeight]);
  const isSettled = props.isComplete && width > 0;
  const onScroll = usePosition(scroller, { ...props, columns, lineHeight, isSettled });

  useEffect(() => {
    const element = scroller.current;
    if (!element) return;
    // After opening a folder the keyboard continues in it.
    if (document.activeElement === document.body) element.focus();
    const observer = new ResizeObserver(([box]) => setWidth(box?.contentRect.width ?? 0));
    observer.observe(element);
    return () => observer.disconnect();
  }, []);

  /** The selection if the entry is in it, and otherwise the entry alone. */
  const groupOf = (entry: Entry) => (selection.ids.has(entry.id) ? selection.selected : [entry]);

  function hit(event: SyntheticEvent) {
    const target = event.target as Element;
    const index = Number(target.closest<HTMLElement>('[data-index]')?.dataset.index);
    const part = target.closest<HTMLElement>('[data-part]');
    return { index, entry: entries[index], part: part?.dataset.part, element: part ?? target };
  }

  function openMenuBelow(element: Element | null | undefined, group: Entry[]) {
    const box = element?.getBoundingClientRect();
    if (box) onMenu({ entries: group, x: box.left, y: box.bottom, alignEnd: true });
  }

  function onClick(event: MouseEvent) {
    const { index, entry, part, element } = hit(event);
    event.preventDefault();
    scroller.current?.focus({ preventScroll: true });
    if (!entry) selection.clear();
    else if (part === 'menu') {
      selection.select(index, 'focus');
      openMenuBelow(element, groupOf(entry));
    } else if (event.shiftKey) selection.select(index, 'range');
    else if (
      part === 'check' ||
      event.ctrlKey ||
      event.metaKey ||
      (isTouch.current && selection.selected.length > 0)
    ) {
      selection.select(index, 'toggle');
    } else if (part === 'conflict') onCommand('resolve', [entry]);
    else if (part === 'lock') onCommand('lock', [entry]);
    else if (part === 'comments') onCommand('comments', [entry]);
    else if (part === 'name' || isTouch.current) {
      // The second click of a double click would land in the folder that the first one opened.
      if (event.detail > 1 && !isTouch.current) return;
      selection.select(index, 'focus');
      onOpen(entry);
    } else selection.select(index, 'only');
  }

  function onContextMenu(event: MouseEvent) {
    const { index, entry } = hit(event);
    if (!entry) return;
    event.preventDefault();
    if (isTouch.current) {
      selection.select(index, 'toggle');
      return;
    }
    if (!selection.ids.has(entry.id)) selection.select(index, 'only');
    onMenu({ entries: groupOf(entry), x: event.clientX, y: event.clientY, alignEnd: false });
  }

  function onKeyDown(event: KeyboardEvent) {
    const { key } = event;
    const at = selection.focusIndex;
    const focused = entries[at];
    const group = selection.selected.length > 0 ? selection.selected : focused ? [focused] : [];
    const control = event.ctrlKey || event.metaKey;
    const page = columns * Math.max(1, Math.floor(event.currentTarget.clientHeight / lineHeight) - 1);
    const steps: Record<string, number | undefined> = {
      ArrowDown: at < 0 ? 1 : columns,
      ArrowUp: -columns,
      PageDown: page,
      PageUp: -page,
      Home: -Infinity,
      End: Infinity,
      ...(isTiles && { ArrowRight: 1, ArrowLeft: -1 }),
    };
    const step = steps[key];
    const goTo = (index: number, mode: 'only' | 'range' | 'focus') => {
      selection.select(index, mode);
      lines.scrollToIndex(Math.floor(index / columns));
    };
    const isTyping = event.timeStamp - typed.current.at < TYPE_AHEAD_MS;

    if (event.altKey) return;
    if (step !== undefined) {
      goTo(
        Math.max(0, Math.min(entries.length - 1, at + step)),
        event.shiftKey ? 'range' : control ? 'focus' : 'only',
      );
    } else if (key === 'Enter' && focused) onOpen(focused);
    else if (key === ' ' && !isTyping) selection.select(Math.max(at, 0), 'toggle');
    else if (key === 'Escape') selection.clear();
    else if (key === 'a' && control) selection.selectAll();
    else if (key === 'F2') onCommand('rename', group);
    else if (key === 'Delete' || (key === 'Backspace' && control)) onCommand('delete', selection.selected);
    else if ((key === 'ContextMenu' || (key === 'F10' && event.shiftKey)) && focused) {
      openMenuBelow(event.currentTarget.querySelector('[data-focused] [data-part=menu]'), group);
    } else if (key.length === 1 && key !== '/' && !control) {
      const text = (isTyping ? typed.current.text : '') + key.toLowerCase();
      typed.current = { text, at: event.timeStamp };
      const index = entries.findIndex(({ name }) => name.toLowerCase().startsWith(text));
      if (index >= 0) goTo(index, 'only');
    } else return;
    event.preventDefault();
  }

  const visible = lines.getVirtualItems();
  const start = (visible[0]?.index ?? 0) * columns;
  const end = start + visible.length * columns;
  useEffect(() => {
    const timer = setTimeout(() => {
      const files = entries.slice(start, end).filter(({ kind }) => kind === 'file');
      onVisibleFiles(files.map(({ name }) => name));
    }, SETTLE_MS);
    return () => clearTimeout(timer);
  }, [entries, start, end, onVisibleFiles]);

  const isFocusRendered = visible.some(({ index }) => index === Math.floor(selection.focusIndex / columns));
  const isDraggable = canWrite(place.space) && place.space.kind === 'folder' && !isPhone;
  return (
    <div
      ref={scroller}
      className="entry-grid"
      role="grid"
      tabIndex={0}
      aria-label={t('Contents of {folder}', { folder: placeName(place) })}
      aria-multiselectable
      aria-rowcount={entries.length}
      aria-activedescendant={isFocusRendered ? `entry-${selection.focusIndex}` : undefined}
      data-selecting={selection.selected.length > 0 || undefined}
      onPointerDown={(event) => (isTouch.current = event.pointerType === 'touch')}
      onScroll={onScroll}
      onClick={onClick}
      onDoubleClick={(event) => {
        const { entry, part } = hit(event);
        if (entry && !part && !isTouch.current && selection.ids.has(entry.id)) onOpen(entry);
      }}
      onContextMenu={onContextMenu}
      onKeyDown={onKeyDown}
      onDragStart={(event) => {
        const { entry } = hit(event);
        if (entry) startDrag(event, place, groupOf(entry));
      }}
    >
      <div className="entry-lines" style={{ height: lines.getTotalSize() }}>
        {visible.map((line) => (
          <div
            key={line.key}
            className="entry-line"
            style={{
              top: line.start,
              height: lineHeight,
              gridTemplateColumns: `repeat(${columns}, minmax(0, 1fr))`,
            }}
          >
            {entries.slice(line.index * columns, (line.index + 1) * columns).map((entry, column) => (
              <EntryRow
                key={entry.id}
                space={place.space}
                folder={place.path}
                entry={entry}
                marks={marks}
                index={line.index * columns + column}
                isTile={isTiles}
                isSelected={selection.ids.has(entry.id)}
                isFocused={line.index * columns + column === selection.focusIndex}
                isDraggable={isDraggable}
              />
            ))}
          </div>
        ))}
      </div>
    </div>
  );
}
