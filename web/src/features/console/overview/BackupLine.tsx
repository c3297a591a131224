import { Link } from 'react-aria-components';
import { t } from '../../../lib/i18n';
import { routes } from '../../../lib/router';
import { ago, BackupState, ships, STATES, verdict, type Backup } from '../backup/backup';
import { Section, useAdminQuery } from '../shared';

function summary(backup: Backup): string {
  if (!ships(backup)) return STATES[backup.state].meaning;
  const { recovery_point_ms: point, verification: last } = backup;
  const none = t('none yet');
  return t('Recovery point: {point}. Last verification: {verified}.', {
    point: point == null ? none : ago(backup, point),
    verified: last ? `${verdict(last).phrase}, ${ago(backup, last.ended_ms)}` : none,
  });
}

export function BackupLine() {
  const { data: backup, isError } = useAdminQuery('/v1/backup', {}, { refreshMs: 5000 });
  const placeholder = isError ? t('The status could not be loaded.') : t('Loading…');
  return (
    <Section
      title={t('Backup')}
      description={backup ? summary(backup) : placeholder}
      actions={
        <>
          {backup && <BackupState backup={backup} />}
          <Link href={routes.backup} className="small">
            {t('Show backup')}
          </Link>
        </>
      }
    />
  );
}
