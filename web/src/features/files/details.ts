import { useState } from 'react';
import { useIsPhone } from '../../lib/hooks';
import { preference, usePreference } from '../../lib/preference';

const panel = preference('details', ['closed', 'open']);

/** Whether the details panel is open. It stays open from folder to folder, except on phones, where it covers the list. */
export function useDetails() {
  const isPhone = useIsPhone();
  const isKeptOpen = usePreference(panel) === 'open';
  // `count` tells one request from the next, so that each one selects its tab.
  const [request, setRequest] = useState<{ tab?: 'comments'; count: number }>();
  return {
    isOpen: isPhone ? request !== undefined : isKeptOpen,
    request,
    open: (tab?: 'comments') => {
      setRequest({ tab, count: (request?.count ?? 0) + 1 });
      if (!isPhone) panel.set('open');
    },
    close: () => {
      setRequest(undefined);
      panel.set('closed');
    },
  };
}
