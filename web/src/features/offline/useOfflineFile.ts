import { useQuery } from '@tanstack/react-query';
import { spaceName, type Entry, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { displayName, toast, toastError } from '../../ui';
import { offlineFilesChanged, offlineFilesQuery } from './queries';
import { offlineSupported, removeOfflineFile, saveOfflineFile } from './store';

/** A download of more than this announces its start too. */
const SLOW_BYTES = 5_000_000;

/** `toggle` reports its result in a toast, so the caller may unmount while it runs. */
export function useOfflineFile(space: Space, path: string, entry: Entry) {
  const supported = offlineSupported && entry.kind === 'file';
  const { data } = useQuery({ ...offlineFilesQuery, enabled: supported });
  const saved = data?.some((file) => file.space === space.id && file.path === path) ?? false;

  async function change() {
    const name = displayName(entry.name);
    if (saved) {
      await removeOfflineFile({ space: space.id, path });
    } else {
      if (!(await navigator.serviceWorker.getRegistration())) {
        throw new Error(
          t('This browser has not stored the app for offline use. It needs a trusted HTTPS certificate.'),
        );
      }
      if (entry.bytes > SLOW_BYTES) toast(t('Saving “{name}” on this device…', { name }));
      // Asks the browser not to evict the copies when the disk gets full.
      void navigator.storage.persist();
      await saveOfflineFile({ space: space.id, spaceName: spaceName(space), path, entry });
    }
    await offlineFilesChanged();
    toast(
      saved
        ? t('Removed the offline copy of “{name}”.', { name })
        : t('“{name}” is available offline.', { name }),
    );
  }

  return { supported, saved, toggle: () => void change().catch(toastError) };
}
