// The question before a move or a copy that changes who has access. The shell shows it, because a drop has no dialog.
import { useSyncExternalStore } from 'react';
import type { Schemas } from '../../api';

type Affected = Schemas['AffectedPeople'];

export interface AccessChange extends Pick<Schemas['AccessPreview'], 'gains' | 'loses'> {
  verb: 'move' | 'copy';
  items: string;
  folder: string;
}

export interface AccessQuestion extends AccessChange {
  answer: (isConfirmed: boolean) => void;
}

export const NOBODY: Affected = { count: 0, people: [], link: false };

export const isAnybody = ({ count, link }: Affected) => count > 0 || link;

/** Joins the previews of two parts of a selection. People without a name are taken to be the same in both. */
export function mergeAffected(a: Affected, b: Affected): Affected {
  const people = [...new Map([...a.people, ...b.people].map((person) => [person.user, person])).values()];
  return { count: Math.max(a.count, b.count, people.length), people, link: a.link || b.link };
}

const listeners = new Set<() => void>();
let question: AccessQuestion | undefined;

function show(next: AccessQuestion | undefined) {
  question = next;
  for (const listener of listeners) listener();
}

function subscribe(listener: () => void) {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

/** Resolves with the user's answer. A new question cancels an open one. */
export function confirmAccessChange(change: AccessChange): Promise<boolean> {
  question?.answer(false);
  return new Promise((resolve) => {
    const answer = (isConfirmed: boolean) => {
      show(undefined);
      resolve(isConfirmed);
    };
    show({ ...change, answer });
  });
}

export function useAccessQuestion(): AccessQuestion | undefined {
  return useSyncExternalStore(subscribe, () => question);
}
