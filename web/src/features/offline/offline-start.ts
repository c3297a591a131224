// Starts the app as the last user if the server does not answer, and returns to normal once it does.
import { useSyncExternalStore } from 'react';
import { api, queryClient, sessionQuery, sleep, spacesQuery, unwrap } from '../../api';
import { recall, REMEMBERED_KEY, rememberSession, rememberSpaces } from './remembered';

/** A weak network hangs instead of failing. */
const START_TIMEOUT_MS = 3000;
const PROBE_TIMEOUT_MS = 10_000;
const PROBE_INTERVAL_MS = 3000;

const listeners = new Set<() => void>();
let isWaiting = false;
/** The file picker or the camera was opened offline. Replacing the page now would lose its files. */
let isPicking = false;

function notify() {
  for (const listener of listeners) listener();
}

function subscribe(listener: () => void) {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

/** Whether the app shows the remembered user, because the server has not answered since the start. */
export function useStartedOffline(): boolean {
  return useSyncExternalStore(subscribe, () => isWaiting || isPicking);
}

const currentSession = () => queryClient.getQueryData(sessionQuery.queryKey);

function startOffline() {
  const last = recall();
  if (!last || currentSession()) return;
  const { user, previews, spaces } = last;
  queryClient.setQueryData(sessionQuery.queryKey, { setup_needed: false, user, previews });
  queryClient.setQueryData(spacesQuery.queryKey, spaces);
  isWaiting = true;
  notify();
  watchPicker();
  // Another tab signed out, or signed in as somebody else.
  addEventListener('storage', ({ key }) => {
    if (isWaiting && key === REMEMBERED_KEY && recall()?.user.name !== user.name) location.reload();
  });
  addEventListener('online', () => void probe());
  void probeUntilAnswered();
}

function watchPicker() {
  addEventListener('click', ({ target }) => {
    if (isWaiting && target instanceof HTMLInputElement && target.type === 'file') isPicking = true;
  });
  // Older browsers send no `cancel`.
  for (const type of ['change', 'cancel', 'pointerdown']) {
    addEventListener(type, () => {
      isPicking = false;
      notify();
    });
  }
}

/** It bypasses the session's query and the browser's cache, which would both wait for a request that hangs. */
async function probe() {
  if (!isWaiting) return;
  const options = { cache: 'no-store', signal: AbortSignal.timeout(PROBE_TIMEOUT_MS) } as const;
  const session = await unwrap(api.GET('/api/v1/session', options)).catch(() => undefined);
  if (session) queryClient.setQueryData(sessionQuery.queryKey, session);
}

async function probeUntilAnswered() {
  while (isWaiting) {
    await sleep(PROBE_INTERVAL_MS);
    await probe();
  }
}

async function resume() {
  isWaiting = false;
  notify();
  const others = { predicate: ({ queryKey }: { queryKey: readonly unknown[] }) => queryKey[0] !== 'session' };
  await queryClient.cancelQueries(others);
  await queryClient.invalidateQueries(others);
}

/** Call it once, before the first render. */
export function prepareOfflineStart() {
  setTimeout(startOffline, START_TIMEOUT_MS);
  queryClient.getQueryCache().subscribe((event) => {
    if (event.type !== 'updated') return;
    const [name] = event.query.queryKey as unknown[];
    const { type } = event.action;
    const session = currentSession();
    if (name === 'session' && (type === 'failed' || type === 'error')) {
      startOffline();
    } else if (name === 'session' && type === 'success' && session) {
      rememberSession(session);
      if (isWaiting) void resume();
    } else if (name === 'spaces' && type === 'success') {
      const spaces = queryClient.getQueryData(spacesQuery.queryKey);
      if (spaces) rememberSpaces(session?.user, spaces);
    }
  });
}
