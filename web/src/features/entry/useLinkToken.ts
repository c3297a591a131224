import { useEffect } from 'react';
import { navigate, useLocation } from '../../lib/router';

/** Moves the token of `path#TOKEN` from the address bar to the history entry's state, where it survives a reload. */
export function useLinkToken(path: string): string {
  const { pathname, hash } = useLocation();
  const fromLink = pathname === path ? hash.slice(1) : '';
  useEffect(() => {
    if (fromLink) navigate(path, { replace: true, state: { token: fromLink } });
  }, [path, fromLink]);
  return fromLink || ((history.state as { token?: string } | null)?.token ?? '');
}
