import { useSyncExternalStore } from 'react';

/** A choice among fixed values that this browser remembers. The first value is the default. */
export function preference<const T extends string>(name: string, values: readonly [T, ...T[]]) {
  const key = `holdfast.${name}`;
  const listeners = new Set<() => void>();
  let current = values[0];
  try {
    const stored = localStorage.getItem(key);
    current = values.find((value) => value === stored) ?? current;
  } catch {
    // Storage is blocked: use the default.
  }
  return {
    get: () => current,
    set: (value: T) => {
      current = value;
      for (const listener of listeners) listener();
      try {
        localStorage.setItem(key, value);
      } catch {
        // Storage is blocked or full: the choice lasts until the page closes.
      }
    },
    subscribe: (listener: () => void) => {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },
  };
}

export function usePreference<T>(store: {
  get: () => T;
  subscribe: (listener: () => void) => () => void;
}): T {
  return useSyncExternalStore(store.subscribe, store.get);
}
