// Back, and going up, return to the place where the user left a folder's list.
import { useEffect, useLayoutEffect, useRef, useState, type RefObject } from 'react';
import type { Entry } from '../../api';
import { cameBack } from '../../lib/back';
import { isWithin, parentPath } from '../../lib/paths';
import { navigate, routes } from '../../lib/router';
import type { Place } from './operations';
import type { Selection } from './selection';

/** The entry at the top of the list, and how many of its pixels are above the edge. */
interface Position {
  id: string | undefined;
  /** In case the entry is gone. */
  index: number;
  hidden: number;
}

const positions = new Map<string, Position>();
let lastPlace: Place | undefined;

/** Opens a file's folder, as if the user came up from the file. */
export function showInFolder(space: Place['space'], path: string): void {
  lastPlace = { space, path };
  positions.delete(`${space.id}/${parentPath(path)}`);
  navigate(routes.files(space, parentPath(path)));
}

/** The name of the subfolder or file from which the user came up to `place`, if any. */
export function useCameFrom({ space, path }: Place): string | undefined {
  const [last] = useState(lastPlace);
  useEffect(() => {
    lastPlace = { space, path };
  }, [space, path]);
  if (last?.space.id !== space.id || last.path === path || !isWithin(last.path, path)) return undefined;
  return last.path.slice(path ? path.length + 1 : 0).split('/')[0];
}

interface List {
  place: Place;
  entries: Entry[];
  selection: Selection;
  cameFrom: string | undefined;
  columns: number;
  lineHeight: number;
  /** All pages have arrived, and the columns are known. */
  isSettled: boolean;
}

/** Restores the list's position, and returns the scroll handler that stores it. */
export function usePosition(scroller: RefObject<HTMLElement | null>, list: List): () => void {
  const { place, entries, selection, cameFrom, columns, lineHeight, isSettled } = list;
  const key = `${place.space.id}/${place.path}`;
  const [saved] = useState(() => (cameFrom !== undefined || cameBack() ? positions.get(key) : undefined));
  const restoring = useRef({ isDone: false, top: 0 });

  function store() {
    const top = scroller.current?.scrollTop ?? 0;
    // Once the user scrolls, later pages must not move the list.
    if (!restoring.current.isDone && top === restoring.current.top) return;
    restoring.current.isDone = true;
    const index = Math.floor(top / lineHeight) * columns;
    positions.set(key, { id: entries[index]?.id, index, hidden: top % lineHeight });
  }

  useLayoutEffect(() => {
    const element = scroller.current;
    if (!element || restoring.current.isDone) return;
    const child = cameFrom === undefined ? -1 : entries.findIndex(({ name }) => name === cameFrom);
    if (child >= 0 && child !== selection.focusIndex)
      selection.select(child, entries[child]?.kind === 'file' ? 'only' : 'focus');
    let index = saved ? entries.findIndex(({ id }) => id === saved.id) : child;
    if (index < 0 && saved && isSettled) index = saved.index;
    if (index >= 0) element.scrollTo(0, Math.floor(index / columns) * lineHeight + (saved?.hidden ?? 0));
    restoring.current = { isDone: isSettled, top: element.scrollTop };
    store();
  });
  return store;
}
