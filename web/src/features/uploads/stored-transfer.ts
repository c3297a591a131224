// Sends the files that are stored on the device. Every open tab lists them, and the first to get to a file sends it.
import { replyError } from '../../api';
import { BASE } from '../../lib/base';
import { t } from '../../lib/i18n';
import { joinPath } from '../../lib/paths';
import type { Item } from './item';
import { UploadStore, type StoredUpload } from './store';
import { abandon, transfer, type Attempt, type Outcome } from './transfer';
import { findById, getEntry, getSession } from './transport';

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
  if (!stored) return 'gone';
  const place = await followFolder(attempt, stored);

  const outcome = await transfer({
    ...attempt,
    beforeWrite: (unconfirmed) => store.update(stored.space, [{ key, ...place, unconfirmed }]).catch(ignore),
  });
  if (outcome === 'conflict') return outcome;
  await store.remove([key]).catch(ignore);
  // The browser frees the copy's room only when nothing refers to it.
  item.file = picked.get(item);
  return outcome;
}

/** Aims the item at the place that its folder has now. Another folder may have taken the old name, with other shares. */
async function followFolder({ item, signal }: Attempt, stored: StoredUpload) {
  const { space: oldSpace = item.space, folder: oldFolder = '', folderId } = stored;
  const now = await findFolder(oldSpace, oldFolder, folderId, signal);
  if (!now) {
    // An upload would create the folder again, without the shares and restrictions that went with it.
    throw new Error(t('Its folder is no longer there. Download the file, and upload it to another folder.'));
  }
  const follow = (path: string) => joinPath(now.path, path.slice(oldFolder ? oldFolder.length + 1 : 0));
  const [space, path] = [now.space, follow(stored.path)];
  const unconfirmed = stored.unconfirmed && { ...stored.unconfirmed, path: follow(stored.unconfirmed.path) };
  if (space !== item.space || path !== item.path) {
    await abandon(item);
    Object.assign(item, { space, path, unconfirmed: undefined });
  }
  item.unconfirmed = unconfirmed ?? item.unconfirmed;
  return { space, folder: now.path, path };
}

async function findFolder(space: string, path: string, id: string | undefined, signal: AbortSignal) {
  if (path === '') return { space, path };
  const named = await getEntry(space, path, signal);
  if (named?.kind === 'folder' && (id === undefined || named.id === id)) return { space, path };
  const found = id === undefined ? undefined : await findById(id, signal);
  return found?.entry.kind === 'folder' ? found : undefined;
}

export function abandonStored(item: Item) {
  void abandon(item);
  if (item.key !== undefined) store.remove([item.key]).catch(ignore);
}
