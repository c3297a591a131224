import { ChevronDown, EyeOff, FolderInput, FolderTree, FolderX, Pause, Play } from 'lucide-react';
import { useState } from 'react';
import { formatBytes } from '../../lib/format';
import { t } from '../../lib/i18n';
import { Button, Menu, MenuItem, MenuSeparator, ProgressBar, toastError } from '../../ui';
import { call, type Folder } from '../api';
import { FolderRow } from '../parts';
import { IgnoredDialog, MoveDialog, RemoveDialog, SubfoldersDialog } from './FolderDialogs';

const DIALOGS = {
  subfolders: SubfoldersDialog,
  ignored: IgnoredDialog,
  move: MoveDialog,
  remove: RemoveDialog,
};

export function FolderSettings({ folder }: { folder: Folder }) {
  const [dialog, setDialog] = useState<keyof typeof DIALOGS>();
  const OpenDialog = dialog && DIALOGS[dialog];
  const { directory, cache } = folder;
  const isPaused = folder.state === 'paused';
  const togglePause = () => void call('pause', { directory, paused: !isPaused }).catch(toastError);
  return (
    <div className="folder-settings" role="group" aria-label={directory}>
      <FolderRow folder={folder}>
        {folder.kind === 'mount' ? (
          <Button onPress={() => setDialog('remove')}>{t('Remove')}</Button>
        ) : (
          <Menu
            trigger={
              <Button>
                {t('Change')}
                <ChevronDown size={16} aria-hidden />
              </Button>
            }
          >
            <MenuItem icon={FolderTree} onAction={() => setDialog('subfolders')}>
              {t('Choose subfolders')}
            </MenuItem>
            <MenuItem icon={EyeOff} onAction={() => setDialog('ignored')}>
              {t('Ignored names')}
            </MenuItem>
            <MenuItem icon={FolderInput} onAction={() => setDialog('move')}>
              {t('Move')}
            </MenuItem>
            <MenuItem icon={isPaused ? Play : Pause} onAction={togglePause}>
              {isPaused ? t('Resume') : t('Pause')}
            </MenuItem>
            <MenuSeparator />
            <MenuItem icon={FolderX} danger onAction={() => setDialog('remove')}>
              {t('Stop syncing')}
            </MenuItem>
          </Menu>
        )}
      </FolderRow>
      {cache && (
        <div className="field">
          <ProgressBar label={t('Cache use')} value={cache.cached_bytes / cache.limit_bytes} />
          <p className="field-hint">
            {t('Cache: {used} of {limit}. Kept for offline use: {pinned}.', {
              used: formatBytes(cache.cached_bytes),
              limit: formatBytes(cache.limit_bytes),
              pinned: formatBytes(cache.pinned_bytes),
            })}
          </p>
        </div>
      )}
      {OpenDialog && <OpenDialog folder={folder} onClose={() => setDialog(undefined)} />}
    </div>
  );
}
