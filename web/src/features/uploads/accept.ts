// Takes what the user picked, dropped or shared. A file is on the device before the app promises to upload it.
import { joinPath } from '../../lib/paths';
import { forgetFolders } from './folders';
import type { Item, Picked } from './item';
import { isTouchDevice, restoreUploads, uploadQueue } from './queue';
import type { StoredUpload } from './store';
import { store } from './stored-transfer';

/** A computer keeps the originals, so a larger selection is not worth the time and the room for a copy. */
const COMPUTER_FILES_MAX = 50;
const COMPUTER_BYTES_MAX = 50e6;

/** The folder that the user chose. */
export interface Chosen {
  space: string;
  folder: string;
  folderId: string | undefined;
}

function isWorthStoring(picked: readonly Picked[]): boolean {
  const bytes = picked.reduce((sum, { file }) => sum + (file?.size ?? 0), 0);
  return isTouchDevice() || (picked.length <= COMPUTER_FILES_MAX && bytes <= COMPUTER_BYTES_MAX);
}

/** Gives each file its place, and marks those whose names do not tell them apart. */
function place<T extends Picked>({ space, folder }: Chosen, picked: readonly T[]) {
  const counts = new Map<string, number>();
  for (const { path } of picked) counts.set(path, (counts.get(path) ?? 0) + 1);
  const isTouch = isTouchDevice();
  return picked.map((one) => {
    const isPhonePhoto = isTouch && /^(image|video)\//.test(one.file?.type ?? '') && !one.path.includes('/');
    const byContent = isPhonePhoto || counts.get(one.path) !== 1;
    return { ...one, space, path: joinPath(folder, one.path), byContent };
  });
}

/** Asks the browser not to evict the files when the device fills up. Firefox puts this question to the user. */
export function askForPersistence() {
  if (isSecureContext && (isTouchDevice() || !navigator.onLine)) {
    navigator.storage.persist().catch(() => undefined);
  }
}

export async function acceptFiles(chosen: Chosen, picked: readonly Picked[]) {
  forgetFolders();
  const state = isWorthStoring(picked) ? 'storing' : 'queued';
  const items = uploadQueue.addItems(place(chosen, picked), state);
  if (state !== 'storing') return;
  askForPersistence();
  for (const item of items) if (item.state === 'storing') await storeItem(item, chosen);
}

async function storeItem(item: Item, chosen: Chosen) {
  const { user, path, file, byContent } = item;
  try {
    item.key = await store.add({ ...chosen, user, path, file, byContent });
    if (item.state === 'cancelled') await store.remove([item.key]);
  } catch {
    item.hasNoRoom = true;
  }
  uploadQueue.release(item);
}

/** Sends files from the share sheet to the folder that the user has chosen. */
export async function acceptShared(chosen: Chosen, shared: readonly StoredUpload[]) {
  const placed = place(chosen, shared);
  await store.update(
    undefined,
    placed.map(({ key, path, byContent }) => ({ ...chosen, key, path, byContent })),
  );
  await restoreUploads();
}

export async function discardShared(shared: readonly StoredUpload[]) {
  await store.remove(shared.map(({ key }) => key));
  await restoreUploads();
}
