// Back returns to the place where the user left a search's results.
import { useEffect, useRef, useState } from 'react';
import { cameBack } from '../../lib/back';
import type { SearchRequest } from './params';

const positions = new Map<string, { count: number; top: number }>();

/** `count` is the number of results that were loaded, which must load again before the page can scroll. */
export function useSavedPosition(request: SearchRequest) {
  const key = JSON.stringify(request);
  return useState(() => ({ key, count: 0, top: 0, ...(cameBack() && positions.get(key)) }))[0];
}

/** Restores and then stores the position. Returns a ref for any element of the page. */
export function usePosition({ key, top }: { key: string; top: number }, count: number, isSearching: boolean) {
  const inside = useRef<HTMLParagraphElement>(null);
  const isRestored = useRef(false);
  useEffect(() => {
    const page = inside.current?.closest('.page');
    if (!page || (isSearching && !isRestored.current)) return;
    if (!isRestored.current && top > 0) page.scrollTop = top;
    isRestored.current = true;
    const store = () => positions.set(key, { count, top: page.scrollTop });
    store();
    page.addEventListener('scroll', store);
    return () => page.removeEventListener('scroll', store);
  }, [key, top, count, isSearching]);
  return inside;
}
