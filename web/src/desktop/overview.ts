// The state of hf. hf ends soon after its last request, so one long poll is always open.
import { useSyncExternalStore } from 'react';
import { call, type Overview } from './api';

/** A browser also drops requests to 127.0.0.1 when the network changes. */
const FAILURES_MAX = 3;

interface Snapshot {
  /** The last one stays after an error. */
  overview?: Overview;
  error?: unknown;
}

const listeners = new Set<() => void>();
let snapshot: Snapshot = {};

function publish(next: Snapshot) {
  snapshot = next;
  for (const listener of listeners) listener();
}

/** Runs until hf stops answering. It uses no timer, because browsers delay those in hidden tabs. */
export async function pollOverview(): Promise<void> {
  let known: string | undefined;
  for (let failures = 0; failures < FAILURES_MAX;) {
    try {
      const overview = await call('overview', { known });
      known = overview.tag;
      failures = 0;
      publish({ overview });
    } catch (error) {
      if (++failures === FAILURES_MAX) publish({ ...snapshot, error });
    }
  }
}

function subscribe(listener: () => void) {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

export function useSnapshot(): Snapshot {
  return useSyncExternalStore(subscribe, () => snapshot);
}
