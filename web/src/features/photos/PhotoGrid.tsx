import { defaultRangeExtractor, useVirtualizer, type Range } from '@tanstack/react-virtual';
import { useCallback, useEffect, useEffectEvent, useMemo, useState, type KeyboardEvent } from 'react';
import { flushSync } from 'react-dom';
import { layOut, layOutAgain, photoBelow, rowAt, rowWith, topPhoto, type Row } from './layout';
import { formatMonth } from './months';
import { PhotoTile } from './PhotoTile';
import type { Photo, Position, Side, Timeline } from './timeline';

/** Tiles are at least this wide, except on phones, which have three columns. */
const TILE = 140;
const GAP = 3;
const HEADING = 48;
/** The next page loads when this few screens are left. */
const SCREENS_AHEAD = 2;

interface PhotoGridProps {
  space: string;
  timeline: Timeline;
  scroller: HTMLElement;
  width: number;
  height: number;
  /** Where the grid opens. */
  start: Position | undefined;
  /** The id of the photo in the viewer. The grid follows it. */
  viewed: string | undefined;
  onOpen: (photo: Photo) => void;
  /** Tells the first photo on screen, or undefined at the start of the timeline. */
  onScroll: (photo: Photo | undefined) => void;
  onNearEnd: ((more: { from: Timeline; side: Side }) => void) | undefined;
}

/** The virtualized grid. Its tiles are siblings, so that they keep their picture and the focus in another row. */
export function PhotoGrid(props: PhotoGridProps) {
  const { space, timeline, scroller, width, height, start, viewed, onOpen, onScroll, onNearEnd } = props;
  const columns = Math.max(3, Math.floor(width / TILE));
  const pitch = Math.floor((width + GAP) / columns);
  const [layout, setLayout] = useState(() => layOut(timeline, columns));
  const { rows, firstKey } = layout;
  const [active, setActive] = useState(viewed);
  if (viewed !== undefined && viewed !== active) setActive(viewed);
  const activeRow = useMemo(() => rowWith(rows, active), [rows, active]);

  const heightOf = (some: Row[]) => some.reduce((sum, row) => sum + (row.photos.length ? pitch : HEADING), 0);
  const lastHeading = rows.findLastIndex((row) => row.photos.length === 0);
  const virtualizer = useVirtualizer({
    count: rows.length,
    getScrollElement: () => scroller,
    estimateSize: (index) => heightOf(rows.slice(index, index + 1)),
    // eslint-disable-next-line react-hooks/exhaustive-deps -- a new function makes the virtualizer read the sizes again
    getItemKey: useCallback((index: number) => firstKey + index, [firstKey, rows, pitch]),
    anchorTo: 'end',
    initialOffset: () => {
      const row = start ? rowAt(rows, start) : 0;
      return heightOf(rows.slice(0, rows[row - 1]?.photos.length === 0 ? row - 1 : row));
    },
    // The oldest month, too, can be at the top of the screen.
    paddingEnd: lastHeading > 0 ? Math.max(0, height - heightOf(rows.slice(lastHeading))) : 0,
    overscan: 2,
    rangeExtractor: useCallback(
      (range: Range) =>
        [...new Set([...defaultRangeExtractor(range), activeRow])]
          .filter((index) => index >= 0)
          .sort((a, b) => a - b),
      [activeRow],
    ),
  });
  const items = virtualizer.getVirtualItems();
  const { range } = virtualizer;
  const top = range?.startIndex ?? 0;
  if (layout.timeline !== timeline || layout.columns !== columns)
    setLayout(layOutAgain(layout, top, timeline, columns));

  const isMeasured = range !== null;
  const first = topPhoto(layout, top);
  useEffect(() => {
    if (isMeasured) onScroll(first);
  }, [isMeasured, first, onScroll]);

  const screenRows = Math.max(1, Math.floor(height / pitch));
  const margin = SCREENS_AHEAD * screenRows + 2;
  const needsOlder = range && timeline.older && range.endIndex + margin >= rows.length;
  const side = needsOlder ? 'older' : range && timeline.newer && top <= margin ? 'newer' : undefined;
  useEffect(() => {
    if (side) onNearEnd?.({ from: timeline, side });
  }, [side, timeline, onNearEnd]);

  const focus = (id: string) =>
    scroller.querySelector<HTMLElement>(`[data-id="${id}"]`)?.focus({ preventScroll: true });
  const followViewer = useEffectEvent(() => {
    if (active === undefined || activeRow < 0) return;
    if (viewed === undefined) focus(active);
    else virtualizer.scrollToIndex(activeRow);
  });
  useEffect(() => followViewer(), [viewed]);

  function onKeyDown(event: KeyboardEvent) {
    if (event.altKey || event.ctrlKey || event.metaKey) return;
    const isActive = ({ entry }: Photo) => entry.id === active;
    const beside = (step: number) => timeline.photos[timeline.photos.findIndex(isActive) + step];
    const below = (step: number) =>
      photoBelow(rows, activeRow, rows[activeRow]?.photos.findIndex(isActive) ?? 0, step);
    const move = new Map([
      ['ArrowLeft', () => beside(-1)],
      ['ArrowRight', () => beside(1)],
      ['ArrowUp', () => below(-1)],
      ['ArrowDown', () => below(1)],
      ['PageUp', () => below(-screenRows)],
      ['PageDown', () => below(screenRows)],
    ]).get(event.key);
    if (!move) return;
    event.preventDefault();
    const id = move()?.entry.id;
    if (id === undefined) return;
    flushSync(() => setActive(id));
    focus(id);
    virtualizer.scrollToIndex(rowWith(rows, id));
  }

  const tabStop = activeRow >= 0 ? active : (first ?? timeline.photos[0])?.entry.id;
  return (
    <div
      className="photo-grid"
      style={{ height: virtualizer.getTotalSize() }}
      onFocus={(event) => setActive(event.target.dataset.id)}
      onKeyDown={onKeyDown}
    >
      {items.flatMap(({ index, start: y }) => {
        const row = rows[index];
        if (!row) return [];
        if (row.photos.length === 0) {
          return (
            <h2 key={`month ${row.month}`} style={{ top: y, height: HEADING }}>
              {formatMonth(row.month)}
            </h2>
          );
        }
        return row.photos.map((photo, column) => (
          <PhotoTile
            key={photo.entry.id}
            space={space}
            photo={photo}
            left={column * pitch}
            top={y}
            size={pitch - GAP}
            isTabStop={photo.entry.id === tabStop}
            onOpen={onOpen}
          />
        ));
      })}
    </div>
  );
}
