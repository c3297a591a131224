import { ArrowDown, ArrowUp, Trash2 } from 'lucide-react';
import { formatBytes, formatDuration } from '../../lib/format';
import { t } from '../../lib/i18n';
import { Name } from '../../ui';
import type { Folder } from '../api';
import { Section } from '../parts';
import { useSpeed } from './speed';

const SHOWN_MAX = 6;

const DIRECTIONS = {
  upload: { label: t('Uploading'), icon: ArrowUp },
  download: { label: t('Downloading'), icon: ArrowDown },
  'delete-here': { label: t('Deleting on this computer'), icon: Trash2 },
  'delete-there': { label: t('Deleting on the server'), icon: Trash2 },
};

export function Transfers({ folders }: { folders: Folder[] }) {
  const speed = useSpeed();
  const transfers = folders.flatMap((folder) => folder.transfers);
  const count = folders.reduce((sum, folder) => sum + folder.files_left, 0);
  const bytes = folders.reduce((sum, folder) => sum + folder.bytes_left, 0);
  const figures = [
    t('{count, plural, one {# file} other {# files}} left ({size})', { count, size: formatBytes(bytes) }),
  ];
  if (speed > 0 && bytes > 0) {
    figures.push(
      `${formatBytes(Math.round(speed))}/s`,
      t('Time left: {time}', { time: formatDuration(Math.ceil(bytes / speed)) }),
    );
  }
  return (
    <Section title={t('Transfers')}>
      <p className="muted">{figures.join(' · ')}</p>
      <ul className="list">
        {transfers.slice(0, SHOWN_MAX).map(({ path, direction, bytes }, index) => {
          const { label, icon: Icon } = DIRECTIONS[direction];
          return (
            <li key={index} className="list-row">
              <Icon className="muted" size={20} aria-hidden />
              <Name className="grow">{path}</Name>
              <span className="small muted">
                {bytes === null ? label : `${label} · ${formatBytes(bytes)}`}
              </span>
            </li>
          );
        })}
      </ul>
    </Section>
  );
}
