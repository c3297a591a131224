// Keeps unsaved text when the editor is removed without the user's consent, such as when the session ends
// or the browser discards the tab.
// Session storage lasts through single sign-on, and ends with the tab.
import type { Base } from './file';

export interface Draft {
  base: Base;
  text: string;
  /** The encoding in which the base was read, if that was a guess. */
  encoding?: string;
}

/** The id finds the draft after a rename. */
export const draftKey = (user: string, space: string, { id, path }: Base) =>
  `holdfast.draft.${JSON.stringify([user, space, id ?? { path }])}`;

/** For browsers that block storage or have no room in it. */
const inMemory = new Map<string, Draft>();

export function keepDraft(key: string, draft: Draft): void {
  try {
    sessionStorage.setItem(key, JSON.stringify(draft));
  } catch {
    inMemory.set(key, draft);
  }
}

export function findDraft(key: string): Draft | undefined {
  try {
    return (
      inMemory.get(key) ?? (JSON.parse(sessionStorage.getItem(key) ?? 'null') as Draft | null) ?? undefined
    );
  } catch {
    return undefined;
  }
}

export function dropDraft(key: string): void {
  inMemory.delete(key);
  try {
    sessionStorage.removeItem(key);
  } catch {
    // The browser blocks storage, so it holds no draft.
  }
}
