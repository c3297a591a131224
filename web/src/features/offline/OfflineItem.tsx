import { useQuery } from '@tanstack/react-query';
import { CloudDownload, CloudOff } from 'lucide-react';
import type { Entry, Space } from '../../api';
import { t } from '../../lib/i18n';
import { isWithin } from '../../lib/paths';
import { MenuItem } from '../../ui';
import { keepOffline, removeOffline } from './actions';
import { offlineSupported } from './store';
import { keptQuery } from './sync';

/** The menu item that keeps a file or folder offline, or stops that. */
export function OfflineItem({ space, path, entry }: { space: Space; path: string; entry: Entry }) {
  const { data: all = [] } = useQuery(keptQuery);
  if (!offlineSupported || entry.restricted === 'closed') return null;
  const own = all.find(({ root }) => root.entry.id === entry.id);
  if (own) {
    return (
      <MenuItem icon={CloudOff} onAction={() => removeOffline(own)}>
        {t('Remove offline copy')}
      </MenuItem>
    );
  }
  const isCovered = all.some(
    (kept) => kept.root.children && kept.space === space.id && isWithin(path, kept.path),
  );
  return (
    <MenuItem icon={CloudDownload} isDisabled={isCovered} onAction={() => void keepOffline(space, path)}>
      {isCovered ? t('Kept offline with its folder') : t('Make available offline')}
    </MenuItem>
  );
}
