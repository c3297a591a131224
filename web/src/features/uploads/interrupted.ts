// Notes that a selection is not yet saved. A phone closes an app without asking, so the next start has to report it.
import { withStorage } from './resume';

const KEY = 'holdfast.upload-unsaved';

export const wasInterrupted = withStorage((storage) => storage.getItem(KEY) !== null) ?? false;

let isNoted = false;

/** Writes only changes, so that an idle tab does not remove the note of a busy one. */
export function noteUnsaved(hasUnsaved: boolean) {
  if (hasUnsaved === isNoted) return;
  isNoted = hasUnsaved;
  withStorage((storage) => (hasUnsaved ? storage.setItem(KEY, '') : storage.removeItem(KEY)));
}

export function dismissInterruption() {
  if (!isNoted) withStorage((storage) => storage.removeItem(KEY));
}
