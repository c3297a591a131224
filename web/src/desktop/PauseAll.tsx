import { Pause, Play } from 'lucide-react';
import { t } from '../lib/i18n';
import { call, type Folder } from './api';
import { Action } from './parts';

export function PauseAll({ folders }: { folders: Folder[] }) {
  const pause = (paused: boolean) => () => call('pause', { directory: null, paused });
  return (
    <>
      {folders.some(({ state }) => state === 'paused') && (
        <Action icon={Play} run={pause(false)}>
          {t('Resume all')}
        </Action>
      )}
      {folders.some(({ state }) => state !== 'paused') && (
        <Action icon={Pause} run={pause(true)}>
          {t('Pause all')}
        </Action>
      )}
    </>
  );
}
