import { formatWhen } from '../../lib/format';
import { t } from '../../lib/i18n';
import { baseName } from '../../lib/paths';
import { FileIcon } from '../../ui';
import type { Change } from '../api';
import { Caption, Section } from '../parts';
import { FileActions } from './FileActions';

const ACTIONS: Record<Change['action'], string> = {
  uploaded: t('Uploaded'),
  downloaded: t('Downloaded'),
  'moved-on-server': t('Moved on the server'),
  'moved-here': t('Moved on this computer'),
  'deleted-on-server': t('Deleted on the server'),
  'deleted-here': t('Deleted on this computer'),
  conflict: t('Conflict'),
  locked: t('Locked'),
  question: t('Question'),
  offline: t('No connection'),
  stopped: t('Stopped'),
};

export function RecentChanges({ changes }: { changes: Change[] }) {
  return (
    <Section title={t('Recent changes')}>
      {changes.length === 0 && <p className="muted">{t('Nothing has changed yet.')}</p>}
      <ul className="list">
        {changes.map(({ time_ms, directory, path, action, detail }) => (
          <li key={[time_ms, directory, path, action].join()} className="list-row">
            <FileIcon name={baseName(path)} kind={path ? 'file' : 'folder'} />
            <Caption title={path || directory}>
              {[ACTIONS[action], formatWhen(time_ms), path && directory, detail].filter(Boolean).join(' · ')}
            </Caption>
            {path && !action.startsWith('deleted') && <FileActions directory={directory} path={path} />}
          </li>
        ))}
      </ul>
    </Section>
  );
}
