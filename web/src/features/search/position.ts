// Back returns to the place where the user left a search's results.
import { useEffect, useRef, useState } from 'react';
import { cameBack } from '../../lib/back';
import type { SearchRequest } from './params';

interface Position {
  /** The number of results that were loaded, which must load again before the page can scroll. */
  count: number;
  top: number;
  /** The result that the user opened, and where it was on the screen. The results can come back in another order. */
  opened?: { id: string; y: number };
}

const positions = new Map<string, Position>();

export function useSavedPosition(request: SearchRequest): Position & { key: string } {
  const key = JSON.stringify(request);
  return useState(() => ({ key, count: 0, top: 0, ...(cameBack() && positions.get(key)) }))[0];
}

function locate(page: Element, id: string | undefined): Position['opened'] {
  const row = id === undefined ? null : page.querySelector(`[data-result="${CSS.escape(id)}"]`);
  return row && id !== undefined ? { id, y: row.getBoundingClientRect().top } : undefined;
}

/** Restores and then stores the position. Returns a ref for any element of the page. */
export function usePosition(saved: Position & { key: string }, count: number, isSearching: boolean) {
  const inside = useRef<HTMLParagraphElement>(null);
  const isRestored = useRef(false);
  const openedId = useRef<string>(undefined);
  useEffect(() => {
    const page = inside.current?.closest('.page');
    if (!page || (isSearching && !isRestored.current)) return;
    if (!isRestored.current && (saved.top > 0 || saved.opened)) {
      const now = locate(page, saved.opened?.id);
      page.scrollTop = now && saved.opened ? page.scrollTop + now.y - saved.opened.y : saved.top;
    }
    isRestored.current = true;
    const store = () =>
      positions.set(saved.key, { count, top: page.scrollTop, opened: locate(page, openedId.current) });
    const noteOpened = ({ target }: Event) => {
      openedId.current = (target as Element).closest<HTMLElement>('[data-result]')?.dataset.result;
      store();
    };
    store();
    const listeners = new AbortController();
    page.addEventListener('scroll', store, { signal: listeners.signal });
    page.addEventListener('click', noteOpened, { capture: true, signal: listeners.signal });
    return () => listeners.abort();
  }, [saved, count, isSearching]);
  return inside;
}
