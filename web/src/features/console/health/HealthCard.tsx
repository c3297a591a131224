import { CircleAlert, CircleCheck, TriangleAlert } from 'lucide-react';
import { Link } from 'react-aria-components';
import { t } from '../../../lib/i18n';
import { manualUrl } from '../../../lib/manual';
import { queryString } from '../../../lib/query-string';
import { routes } from '../../../lib/router';
import type { Device, Fault, Health, Reason } from '../cluster';
import { diskName } from '../figures';
import { ServerMessage, useAdminQuery } from '../shared';
import { LEVELS } from './health';

const ICONS = { ok: CircleCheck, warning: TriangleAlert, critical: CircleAlert };

const HUES = { ok: 'accent', warning: 'amber', critical: 'red' };

const SUMMARIES = {
  ok: t('The cluster reports no problems.'),
  warning: t('Requests succeed, but the cluster needs attention.'),
  critical: t('Reads or writes fail.'),
};

function linkOf({ code, host, device }: Reason, disks: Device[]): [label: string, href: string] | undefined {
  if (device != null) {
    const disk = diskName(disks.find((other) => other.device === device) ?? { device });
    return [t('Show disk {disk}', { disk }), routes.topology + queryString({ disk: device })];
  }
  if (host != null) return [t('Show {host}', { host }), routes.topology + queryString({ host })];
  if (code.startsWith('backup_')) return [t('Show backup'), routes.backup];
  if (/^(replication_|events_|delivery_|protection_|spaces_)/.test(code))
    return [t('Show buckets'), routes.buckets];
  if (/^(data_lost$|groups_|packs_|job_|pool_changing$)/.test(code)) return [t('Show jobs'), routes.jobs];
  return /^(layout_|partition_)/.test(code) ? [t('Show topology'), routes.topology] : undefined;
}

function ShowLink({ reason }: { reason: Reason }) {
  const disks = useAdminQuery('/v1/status', {}, { enabled: reason.device != null }).data?.devices ?? [];
  const link = linkOf(reason, disks);
  return (
    link && (
      <Link href={link[1]} className="small">
        {link[0]}
      </Link>
    )
  );
}

function Reasons({ label, reasons, hasLinks }: { label: string; reasons: Reason[]; hasLinks: boolean }) {
  return (
    <ul className="list" aria-label={label}>
      {reasons.map((reason, index) => (
        <li key={index} className={`reason hue-${reason.advisory ? 'blue' : HUES[reason.level]}`}>
          <div className="reason-text">
            <p>
              <ServerMessage>{reason.message}</ServerMessage>
            </p>
            <p className="muted small">
              <strong>{t('Next step:')}</strong> <ServerMessage>{reason.action}</ServerMessage>
            </p>
          </div>
          {hasLinks && <ShowLink reason={reason} />}
          <Link href={manualUrl(`reference/health.html#${reason.code}`)} target="_blank" className="small">
            {t('Help for {code}', { code: reason.code })}
          </Link>
        </li>
      ))}
    </ul>
  );
}

/** One fault in the operator's words. Its technical reasons are folded away. */
function FaultItem({ fault, reasons, hasLinks }: { fault: Fault; reasons: Reason[]; hasLinks: boolean }) {
  const [cause] = reasons;
  return (
    <li className={`reason fault hue-${HUES[fault.level]}`}>
      <div className="reason-text">
        <h3>
          <ServerMessage>{fault.title}</ServerMessage>
        </h3>
        {fault.effect && (
          <p>
            <ServerMessage>{fault.effect}</ServerMessage>
          </p>
        )}
        <p>
          <strong>{t('What to do:')}</strong> <ServerMessage>{fault.action}</ServerMessage>
        </p>
      </div>
      {hasLinks && cause && <ShowLink reason={cause} />}
      <details className="disclosure">
        <summary>{t('Details')}</summary>
        <Reasons label={t('Details')} reasons={reasons} hasLinks={hasLinks} />
      </details>
    </li>
  );
}

export function HealthCard({ health, isOutage }: { health: Health; isOutage: boolean }) {
  const level = isOutage ? 'critical' : health.level;
  const Icon = ICONS[level];
  const advice = health.reasons.filter((reason) => reason.advisory);
  return (
    <section className="card health" aria-label={t('Health')}>
      <div className="health-summary" role="status">
        <span className={`health-icon tone-${LEVELS[level].tone}`}>
          <Icon size={24} aria-hidden />
        </span>
        <div>
          <h2>{isOutage ? t('The metadata service is down') : LEVELS[level].label}</h2>
          <p className="muted">{SUMMARIES[level]}</p>
        </div>
      </div>
      {health.faults.length > 0 && (
        <ul className="list" aria-label={t('Problems')}>
          {health.faults.map((fault, index) => (
            <FaultItem
              key={index}
              fault={fault}
              reasons={fault.reasons.flatMap((at) => health.reasons[at] ?? [])}
              hasLinks={!isOutage}
            />
          ))}
        </ul>
      )}
      {advice.length > 0 && (
        <details className="disclosure">
          <summary>
            {t('{count, plural, one {# suggestion} other {# suggestions}}', {
              count: advice.length,
            })}
          </summary>
          <Reasons label={t('Suggestions')} reasons={advice} hasLinks={!isOutage} />
        </details>
      )}
    </section>
  );
}
