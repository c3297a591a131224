import { useEffect, useState, useSyncExternalStore } from 'react';

export function usePageTitle(title: string): void {
  useEffect(() => {
    document.title = `${title} – Holdfast`;
  }, [title]);
}

const phone = matchMedia('(max-width: 760px)');

function subscribeToWidth(listener: () => void) {
  phone.addEventListener('change', listener);
  return () => phone.removeEventListener('change', listener);
}

/** Whether the narrow layout is in use. The style sheets have the same breakpoint. */
export function useIsPhone(): boolean {
  return useSyncExternalStore(subscribeToWidth, () => phone.matches);
}

/** `value`, once it has stopped changing. Until then it is `initial`. */
export function useDebounced<T>(value: T, delayMs = 250, initial = value): T {
  const [settled, setSettled] = useState(initial);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), delayMs);
    return () => clearTimeout(timer);
  }, [value, delayMs]);
  return settled;
}
