import { useMemo, useState } from 'react';
import type { Entry } from '../../api';

interface State {
  ids: ReadonlySet<string>;
  /** The entry that the keyboard is on. */
  focus?: string;
  /** Where the focus was last seen, in case its entry goes away. */
  focusIndex: number;
  /** The fixed end of a range. */
  anchor?: string;
}

export type SelectMode = 'only' | 'toggle' | 'range' | 'focus';

/** The selection is kept by id, so it survives sorting, renames and live updates. */
export function useSelection(entries: Entry[]) {
  const [state, setState] = useState<State>({ ids: new Set(), focusIndex: -1 });
  const selected = useMemo(
    () => (state.ids.size > 0 ? entries.filter(({ id }) => state.ids.has(id)) : []),
    [entries, state.ids],
  );
  const focusIndex = useMemo(() => {
    const index = state.focus === undefined ? -1 : entries.findIndex(({ id }) => id === state.focus);
    return index >= 0 ? index : Math.min(state.focusIndex, entries.length - 1);
  }, [entries, state.focus, state.focusIndex]);

  function select(index: number, mode: SelectMode) {
    const id = entries[index]?.id;
    if (id === undefined) return;
    setState((old) => {
      const next = { ...old, focus: id, focusIndex: index };
      if (mode === 'focus') return next;
      if (mode === 'range') {
        const found = entries.findIndex((entry) => entry.id === old.anchor);
        const from = found < 0 ? index : found;
        const range = entries.slice(Math.min(from, index), Math.max(from, index) + 1);
        return { ...next, anchor: entries[from]?.id, ids: new Set(range.map((entry) => entry.id)) };
      }
      const ids = new Set(mode === 'toggle' ? old.ids : []);
      if (!ids.delete(id)) ids.add(id);
      return { ...next, anchor: id, ids };
    });
  }

  return {
    ids: state.ids,
    selected,
    focusIndex,
    select,
    selectAll: () => setState((old) => ({ ...old, ids: new Set(entries.map(({ id }) => id)) })),
    clear: () => setState((old) => ({ ...old, ids: new Set() })),
  };
}

export type Selection = ReturnType<typeof useSelection>;
