import { Link } from 'react-aria-components';
import { routes } from '../../../lib/router';
import { ago, BackupState, ships, STATES, verdict, type Backup } from '../backup/backup';
import { Section, useAdminQuery } from '../shared';

function summary(backup: Backup): string {
  if (!ships(backup)) return STATES[backup.state].meaning;
  const { recovery_point_ms: point, verification: last } = backup;
  const verified = last ? `${verdict(last).label.toLowerCase()}, ${ago(backup, last.ended_ms)}` : 'none yet';
  return `Recovery point: ${point == null ? 'none yet' : ago(backup, point)}. Last verification: ${verified}.`;
}

export function BackupLine() {
  const { data: backup, isError } = useAdminQuery('/v1/backup', {}, { refreshMs: 5000 });
  const placeholder = isError ? 'The status could not be loaded.' : 'Loading…';
  return (
    <Section
      title="Backup"
      description={backup ? summary(backup) : placeholder}
      actions={
        <>
          {backup && <BackupState backup={backup} />}
          <Link href={routes.backup} className="small">
            Show backup
          </Link>
        </>
      }
    />
  );
}
