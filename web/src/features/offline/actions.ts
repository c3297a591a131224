// The commands of the menus. They report in toasts, so a menu may close while they run.
import { spaceName, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { baseName } from '../../lib/paths';
import { navigate, routes } from '../../lib/router';
import { displayName, toast, toastError } from '../../ui';
import { requireRoom } from './download';
import { incomplete, keptName, type Kept } from './kept';
import { findByPath, scan } from './scan';
import { cacheName, listKept, loadKept, saveTree } from './store';
import { keptChanged, removeKept, updateKept } from './sync';

/** Returns the key. Nothing is kept if the folder is too large, or the device lacks room. */
async function add(space: Space, path: string): Promise<string> {
  if (!(await navigator.serviceWorker.getRegistration())) {
    throw new Error(
      t('This browser has not stored the app for offline use. It needs a trusted HTTPS certificate.'),
    );
  }
  const tree = await scan(await findByPath(space.id, path));
  const existing = (await listKept()).find(
    (kept) => kept.space === space.id && kept.root.entry.id === tree.root.entry.id,
  );
  if (existing) return existing.key;
  // Asks the browser not to evict the copies when the disk gets full.
  void navigator.storage.persist();
  await requireRoom({ ...tree, stored: new Set() });
  const key = `/${crypto.randomUUID()}`;
  await saveTree(await caches.open(cacheName(key)), tree);
  await keptChanged();
  return key;
}

export async function keepOffline(space: Space, path: string) {
  const name = displayName(baseName(path) || spaceName(space));
  const action = { label: t('Show'), onAction: () => navigate(routes.offline) };
  const dismiss = toast(t('Saving “{name}” on this device…', { name }), { isPending: true, action });
  try {
    const key = await add(space, path);
    await updateKept(key);
    // The user can have removed it meanwhile.
    const kept = await loadKept(key);
    if (kept && incomplete(kept, kept.root).length === 0)
      toast(t('“{name}” is available offline.', { name }));
  } catch (error) {
    toastError(error);
  } finally {
    dismiss();
  }
}

export function removeOffline(kept: Kept) {
  const name = displayName(keptName(kept));
  removeKept(kept.key).then(() => toast(t('Removed the offline copy of “{name}”.', { name })), toastError);
}
