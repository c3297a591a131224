// Sends the files that are stored on the device. Every open tab lists them, and the first to get to a file sends it.
import { replyError } from '../../api';
import { BASE } from '../../lib/base';
import type { Item } from './item';
import { UploadStore } from './store';
import { abandon, transfer, type Attempt, type Outcome } from './transfer';
import { getEntry, getSession } from './transport';

export const store = new UploadStore(BASE);

/** For writes that a full device may refuse. The upload, which makes room, must go on. */
const ignore = () => undefined;

export async function transferStored(attempt: Attempt): Promise<Outcome> {
  const { item, signal } = attempt;
  const { key } = item;
  const send = () => (key === undefined ? transfer(attempt) : sendStored(attempt, key));
  // Photos of one size take turns, so that one that was picked twice finds its first copy.
  const lock = item.byContent ? `size:${item.file?.size ?? 0}` : key;
  // There are no locks over plain HTTP. Two tabs then aim at one name, and the second finds its content there.
  if (lock === undefined || !('locks' in navigator)) return send();
  return navigator.locks.request(`holdfast-upload:${lock}`, { signal }, send);
}

/** The files as they were picked, while their items stand for the stored copies. */
const picked = new WeakMap<Item, File | undefined>();

async function sendStored(attempt: Attempt, key: number): Promise<Outcome> {
  const { item, signal } = attempt;
  const stored = await store.get(key);
  if (!picked.has(item)) picked.set(item, item.file);
  // The picked file may be a temporary one, which the camera or the picker deletes.
  item.file = stored ? stored.file : picked.get(item);
  // Somebody else may have signed in through another tab.
  if ((await getSession(signal)).user?.name !== item.user) throw replyError(401, undefined);
  if (!stored && (await store.wasLost(key))) {
    [item.key, item.hasNoRoom] = [undefined, true];
    return transfer(attempt);
  }
  if (stored?.space !== item.space || stored.path !== item.path) return 'gone';
  // An upload would create the folder again, without the shares and restrictions that went with it.
  if (stored.folder && (await getEntry(item.space, stored.folder, signal))?.kind !== 'folder') {
    const path = stored.path.slice(stored.folder.length + 1);
    await abandon(item);
    await store.update(item.space, [{ key, space: undefined, path, unconfirmed: undefined }]);
    return 'gone';
  }

  item.unconfirmed = stored.unconfirmed ?? item.unconfirmed;
  const outcome = await transfer({
    ...attempt,
    beforeWrite: (unconfirmed) => store.update(item.space, [{ key, unconfirmed }]).catch(ignore),
  });
  if (outcome === 'conflict') return outcome;
  await store.remove([key]).catch(ignore);
  // The browser frees the copy's room only when nothing refers to it.
  item.file = picked.get(item);
  return outcome;
}

export function abandonStored(item: Item) {
  void abandon(item);
  if (item.key !== undefined) store.remove([item.key]).catch(ignore);
}
