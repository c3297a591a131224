import { useEffect, useEffectEvent } from 'react';
import { interceptBack, useLocation } from '../../lib/router';

/** Calls `onBack` in place of the browser's Back and Forward, which would remove the editor without asking. */
export function useBack(onBack: () => void): void {
  const { href } = useLocation();
  const notify = useEffectEvent(onBack);
  useEffect(() => {
    const state: unknown = history.state;
    return interceptBack(() => {
      history.pushState(state, '', href);
      notify();
    });
  }, [href]);
}
