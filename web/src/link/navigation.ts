// Moves between a link's pages without loading them again. Their addresses are those of the server's pages.
import { queryOptions } from '@tanstack/react-query';
import { useSyncExternalStore, type MouseEvent } from 'react';
import { apiFetch } from '../api';
import type { Model } from './model';

const listeners = new Set<() => void>();
const scrollPositions = new Map<string, number>();

export const currentAddress = () => location.pathname + location.search;

export const pageQuery = (address: string) =>
  queryOptions({
    queryKey: ['link-page', address],
    queryFn: async ({ signal }) => {
      const response = await apiFetch(`${address}${address.includes('?') ? '&' : '?'}json`, { signal });
      return (await response.json()) as Model;
    },
    staleTime: 5000,
  });

function subscribe(listener: () => void) {
  listeners.add(listener);
  addEventListener('popstate', listener);
  return () => {
    listeners.delete(listener);
    removeEventListener('popstate', listener);
  };
}

export const useAddress = () => useSyncExternalStore(subscribe, currentAddress);

function notify() {
  for (const listener of listeners) listener();
}

export function navigate(url: string): void {
  scrollPositions.set(currentAddress(), scrollY);
  history.pushState({ from: currentAddress() }, '', url);
  scrollPositions.delete(currentAddress());
  notify();
}

/** Adds no step to the history, so that Back leaves the viewer. */
export function replaceAddress(url: string): void {
  history.replaceState(history.state, '', url);
  notify();
}

/** Goes back if the visitor came from this folder, which keeps its page and scroll position. */
export function returnTo(folderUrl: string): void {
  const from = (history.state as { from?: string } | null)?.from?.split('?')[0];
  if (from && from.replace(/\/$/, '') === folderUrl.replace(/\/$/, '')) history.back();
  else navigate(folderUrl);
}

export function restoreScroll(address: string): void {
  scrollTo(0, scrollPositions.get(address) ?? 0);
}

/** Handles a plain click on a link to a page. Other clicks open tabs and windows as usual. */
export function follow(event: MouseEvent, url: string): void {
  if (event.button !== 0 || event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
  event.preventDefault();
  navigate(url);
}
