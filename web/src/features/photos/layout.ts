// Arranges a timeline in rows, so that what is on screen stays in place when photos are added above it.
import { positionOf, type Photo, type Position, type Timeline } from './timeline';

/** A row without photos is the heading of its month. */
export interface Row {
  month: number;
  photos: Photo[];
}

export interface Layout {
  timeline: Timeline;
  columns: number;
  rows: Row[];
  /** The rows have consecutive keys. The virtualizer keeps the row with the same key at the top of the screen. */
  firstKey: number;
  /** For the months that were on screen before their start was loaded: the id of a photo that begins a row. */
  rowStarts: ReadonlyMap<number, string>;
}

/** The first month, if it may have newer photos that are not loaded. */
const partialMonth = ({ photos, newer }: Timeline) => newer && photos[0]?.month;

export function layOut(timeline: Timeline, columns: number, rowStarts = new Map<number, string>()): Layout {
  const months: Row[] = [];
  for (const photo of timeline.photos) {
    const last = months.at(-1);
    if (last?.month === photo.month) last.photos.push(photo);
    else months.push({ month: photo.month, photos: [photo] });
  }
  const rows: Row[] = [];
  for (const { month, photos } of months) {
    if (month !== partialMonth(timeline)) rows.push({ month, photos: [] });
    const id = rowStarts.get(month);
    const fixed = id === undefined ? 0 : photos.findIndex(({ entry }) => entry.id === id);
    const firstLength = Math.max(fixed, 0) % columns || columns;
    for (let end = firstLength; end - columns < photos.length; end += columns)
      rows.push({ month, photos: photos.slice(Math.max(0, end - columns), end) });
  }
  return { timeline, columns, rows, firstKey: 0, rowStarts };
}

/** The row of a photo, or -1. */
export function rowWith(rows: Row[], id: string | undefined): number {
  return id === undefined ? -1 : rows.findIndex(({ photos }) => photos.some(({ entry }) => entry.id === id));
}

/** The row of the position's photo, else that of the next older one, else the last. */
export function rowAt(rows: Row[], { id, taken_ms }: Position): number {
  const candidates = [
    rowWith(rows, id),
    rows.findIndex(({ photos }) => photos.some((photo) => photo.taken_ms <= taken_ms)),
  ];
  return candidates.find((index) => index >= 0) ?? rows.length - 1;
}

/** The first photo on screen if the row `top` is the first. At the start of the timeline, there is none to hold on to. */
export function topPhoto({ rows, timeline }: Layout, top: number): Photo | undefined {
  return top === 0 && !timeline.newer ? undefined : (rows[top]?.photos[0] ?? rows[top + 1]?.photos[0]);
}

/** The layout that follows `old`, whose row `top` is at the top of the screen. */
export function layOutAgain(old: Layout, top: number, timeline: Timeline, columns: number): Layout {
  const photo = topPhoto(old, top);
  if (!photo) return { ...layOut(timeline, columns), firstKey: old.firstKey };
  const rowStarts = new Map(columns === old.columns ? old.rowStarts : []);
  if ([old.timeline, timeline].some((one) => partialMonth(one) === photo.month))
    rowStarts.set(photo.month, photo.entry.id);
  const layout = layOut(timeline, columns, rowStarts);
  const key = old.firstKey + rowWith(old.rows, photo.entry.id);
  return { ...layout, firstKey: key - rowAt(layout.rows, positionOf(photo)) };
}

/** The photo that is `step` rows of photos below a column of the row `from`, or as far as there are rows. */
export function photoBelow(rows: Row[], from: number, column: number, step: number): Photo | undefined {
  const direction = Math.sign(step);
  let photos: Photo[] = [];
  for (let index = from + direction; step !== 0 && rows[index]; index += direction) {
    const row = rows[index];
    if (!row?.photos.length) continue;
    photos = row.photos;
    step -= direction;
  }
  return photos[column] ?? photos.at(-1);
}
