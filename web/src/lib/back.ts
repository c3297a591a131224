// The browser's Back closes the topmost dialog or menu, and stays on the page. Opening one adds no history entry.
import { useEffect, useEffectEvent } from 'react';

// TypeScript does not know these two APIs yet, and some browsers lack them.
const { navigation, CloseWatcher } = window as {
  navigation?: { currentEntry: { key: string } | null; traverseTo: (key: string) => unknown };
  CloseWatcher?: new () => EventTarget & { destroy: () => void };
};

const currentEntry = () => ({
  href: location.href,
  page: location.pathname + location.search,
  state: history.state as unknown,
  key: navigation?.currentEntry?.key,
});

/** The topmost is last. */
const handlers: (() => void)[] = [];
/** The history entry that the screen shows. */
let shown = currentEntry();
let isReturning = false;
let isOwnStep = false;
let wasTraversal = false;
let watcher: { destroy: () => void } | undefined;

/** Android's Back goes to a close watcher first, even where the history has no earlier entry. */
function watch() {
  watcher?.destroy();
  if (!CloseWatcher || handlers.length === 0) return;
  const next = new CloseWatcher();
  next.addEventListener('close', () => {
    handlers.at(-1)?.();
    watch();
  });
  watcher = next;
}

// wouter sends these events.
addEventListener('replaceState', () => (shown = currentEntry()));
addEventListener('pushState', () => {
  shown = currentEntry();
  wasTraversal = isReturning = false;
});

// It is added before the router's listener, because Chromium calls the listeners of `window` in that order.
addEventListener('popstate', (event) => {
  const entry = currentEntry();
  // A link to a fragment causes this event too.
  if (!isReturning && (isOwnStep || handlers.length === 0 || entry.page === shown.page)) {
    [shown, isOwnStep, wasTraversal] = [entry, false, true];
    return;
  }
  event.stopImmediatePropagation();
  // Returning is better than pushing: browsers skip entries that a page adds without a click.
  if (shown.key === undefined) history.pushState(shown.state, '', shown.href);
  isReturning = shown.key !== entry.key;
  if (isReturning && shown.key) navigation?.traverseTo(shown.key);
  else handlers.at(-1)?.();
});

/** While `isOpen`, calls `onBack` in place of the browser's Back and Forward, unless something opens on top. */
export function useBack(onBack: () => void, isOpen = true): void {
  const notify = useEffectEvent(onBack);
  useEffect(() => {
    if (!isOpen) return;
    const handler = () => notify();
    if (handlers.push(handler) === 1 && !isReturning) shown = currentEntry();
    watch();
    return () => {
      handlers.splice(handlers.indexOf(handler), 1);
      watch();
    };
  }, [isOpen]);
}

/** Goes back one page, also while a dialog is open. Use it instead of `history.back`. */
export function goBack(): void {
  isOwnStep = true;
  history.back();
}

/** Whether Back or Forward led to the current page. */
export function cameBack(): boolean {
  return wasTraversal;
}
