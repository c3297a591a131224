// Unsent comments. They are kept outside the components, so that they outlast a change of tab or file.
import { useSyncExternalStore } from 'react';
import { useUser, type Schemas } from '../../api';

interface Draft {
  /** The id of the new comment. It stays the same for a retry, which then adds no second comment. */
  id?: string;
  text: string;
  edit?: { id: string; text: string };
  /** The people whom the last saved comment did not reach. */
  notNotified?: Schemas['Collaborator'][];
}

const EMPTY: Draft = { text: '' };
const drafts = new Map<string, Draft>();
const listeners = new Set<() => void>();

function subscribe(listener: () => void) {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

export function useDraft(fileId: string) {
  const key = `${useUser()?.name ?? ''}/${fileId}`;
  const read = () => drafts.get(key) ?? EMPTY;
  function change(fields: Partial<Draft>) {
    drafts.set(key, { ...read(), ...fields });
    for (const listener of listeners) listener();
  }
  return [useSyncExternalStore(subscribe, read), change] as const;
}

/** `crypto.randomUUID` is missing on plain HTTP. */
export function newCommentId(): string {
  return crypto.getRandomValues(new Uint32Array(4)).join('-');
}
