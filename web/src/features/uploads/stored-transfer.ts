// Sends the files that are stored on the device. Every open tab lists them, and the first to get to a file sends it.
import { replyError } from '../../api';
import { BASE } from '../../lib/base';
import type { Item } from './item';
import { UploadStore } from './store';
import { abandon, transfer, type Attempt, type Outcome } from './transfer';
import { getSession } from './transport';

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

async function sendStored(attempt: Attempt, key: number): Promise<Outcome> {
  const { item, signal } = attempt;
  const stored = await store.get(key);
  if (!stored) return 'gone';
  // The picked file may be a temporary one, which the camera or the picker deletes.
  const picked = item.file;
  item.file = stored.file;
  item.unconfirmed = stored.unconfirmed ?? item.unconfirmed;
  // Somebody else may have signed in through another tab.
  if ((await getSession(signal)).user?.name !== item.user) throw replyError(401, undefined);

  const outcome = await transfer({
    ...attempt,
    beforeWrite: (unconfirmed) => store.update(item.space, [{ key, unconfirmed }]).catch(ignore),
  });
  if (outcome === 'conflict') return outcome;
  await store.remove([key]).catch(ignore);
  // The browser frees the copy's room only when nothing refers to it.
  item.file = picked;
  return outcome;
}

export function abandonStored(item: Item) {
  void abandon(item);
  if (item.key !== undefined) store.remove([item.key]).catch(ignore);
}
