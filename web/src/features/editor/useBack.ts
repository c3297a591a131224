import { useEffect, useEffectEvent } from 'react';
import { useLocation } from '../../lib/router';

/** Calls `onBack` in place of the browser's Back and Forward, which would remove the editor without asking. */
export function useBack(onBack: () => void): void {
  const { href } = useLocation();
  const notify = useEffectEvent(onBack);
  useEffect(() => {
    const state: unknown = history.state;
    function onPopState(event: PopStateEvent) {
      event.stopImmediatePropagation();
      history.pushState(state, '', href);
      notify();
    }
    // Capturing listeners run before the router's.
    addEventListener('popstate', onPopState, true);
    return () => removeEventListener('popstate', onPopState, true);
  }, [href]);
}
