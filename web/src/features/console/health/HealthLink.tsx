import { Link } from 'react-aria-components';
import { t } from '../../../lib/i18n';
import { routes } from '../../../lib/router';
import { Badge } from '../../../ui';
import { Status, useCanChange } from '../shared';
import { LEVELS, useHealth, useOutage } from './health';

/** The cluster's level, for the top bar. */
export function HealthLink() {
  const { data, isError } = useHealth();
  const isOutage = useOutage();
  const canChange = useCanChange();
  const level = data && LEVELS[isOutage ? 'critical' : data.level];
  const shown = isError ? ({ label: t('No answer'), tone: 'danger' } as const) : level;
  return (
    <>
      {!canChange && (
        <span className="desktop-only">
          <Badge>{t('Read-only access')}</Badge>
        </span>
      )}
      {shown && (
        <Link
          href={routes.console}
          className="health-link"
          aria-label={t('Cluster health: {level}', { level: shown.label })}
        >
          <Status tone={shown.tone}>{shown.label}</Status>
        </Link>
      )}
    </>
  );
}
