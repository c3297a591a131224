// What this tab is doing for each kept file or folder.
import { useSyncExternalStore } from 'react';

export interface Status {
  /** From 0 to 1, during a download. */
  progress?: number;
  /** Why the last update failed. */
  problem?: string;
}

const listeners = new Set<() => void>();
let statuses: Record<string, Status | undefined> = {};

export function setStatus(key: string, status: Status) {
  const old = statuses[key];
  if (old?.progress === status.progress && old?.problem === status.problem) return;
  statuses = { ...statuses, [key]: status };
  for (const listener of listeners) listener();
}

function subscribe(listener: () => void) {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

export const useStatuses = () => useSyncExternalStore(subscribe, () => statuses);
