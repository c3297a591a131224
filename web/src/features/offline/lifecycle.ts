// Starts the service worker, and ties the offline files to the signed-in user.
import { QueryObserver } from '@tanstack/react-query';
import { queryClient, sessionQuery, SPACE_CHANGED_EVENT, type Session } from '../../api';
import { withBase } from '../../lib/base';
import { forgetUser } from './remembered';
import { claimOfflineFiles, deleteOfflineFiles, lockOfflineFiles, offlineSupported } from './store';
import { keptChanged, refreshQuery } from './sync';

const REFRESH_MS = 5 * 60_000;
/** An upload of many files reports each one. */
const AFTER_CHANGE_MS = 2000;

/** Does nothing over plain HTTP, where browsers have no service workers. */
export function registerServiceWorker(): void {
  if (!offlineSupported) return;
  // This fails with an untrusted certificate. The app then works online only.
  if (import.meta.env.PROD) navigator.serviceWorker.register(withBase('/sw.js')).catch(() => undefined);

  // While this observer has a subscriber, it also refreshes on reconnect and when the tab gets the focus.
  const refresher = new QueryObserver(queryClient, { ...refreshQuery, refetchInterval: REFRESH_MS });
  let stopRefreshing: (() => void) | undefined;
  async function follow({ user }: Session) {
    stopRefreshing?.();
    if (user) await claimOfflineFiles(user.name);
    else lockOfflineFiles();
    await keptChanged();
    if (user) stopRefreshing = refresher.subscribe(() => undefined);
  }

  let timer: number | undefined;
  addEventListener(SPACE_CHANGED_EVENT, () => {
    clearTimeout(timer);
    timer = window.setTimeout(() => void queryClient.invalidateQueries(refreshQuery), AFTER_CHANGE_MS);
  });

  const session = new QueryObserver(queryClient, {
    ...sessionQuery,
    enabled: false,
    notifyOnChangeProps: ['data'],
  });
  const onSession = ({ data }: { data?: Session }) => {
    // Blocked storage is reported when the user tries to save a file.
    if (data) follow(data).catch(() => undefined);
  };
  session.subscribe(onSession);
  onSession(session.getCurrentResult());
}

/** Removes every file that this browser holds for the user. */
export async function clearOfflineData(): Promise<void> {
  forgetUser();
  await deleteOfflineFiles();
}
