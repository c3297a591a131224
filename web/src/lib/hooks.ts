import { useEffect, useSyncExternalStore } from 'react';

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
