import { CircleAlert, CircleCheck, TriangleAlert } from 'lucide-react';
import { Link } from 'react-aria-components';
import { formatCount } from '../../../lib/format';
import { queryString } from '../../../lib/query-string';
import { routes } from '../../../lib/router';
import type { Health, Reason } from '../cluster';
import { ServerMessage } from '../shared';
import { LEVELS } from './health';

const ICONS = { ok: CircleCheck, warning: TriangleAlert, critical: CircleAlert };

const SUMMARIES = {
  ok: 'The cluster reports no problems.',
  warning: 'Requests succeed, but the cluster needs attention.',
  critical: 'Reads or writes fail.',
};

function linkOf({ code, host, device }: Reason): [label: string, href: string] | undefined {
  if (device != null) return [`Show disk ${device}`, routes.topology + queryString({ disk: device })];
  if (host != null) return [`Show ${host}`, routes.topology + queryString({ host })];
  if (code.startsWith('backup_')) return ['Show backup', routes.backup];
  if (/^(replication_|events_|delivery_)/.test(code)) return ['Show buckets', routes.buckets];
  if (/^(data_lost$|groups_|packs_|job_|pool_changing$)/.test(code)) return ['Show jobs', routes.jobs];
  return code.startsWith('layout_') ? ['Show topology', routes.topology] : undefined;
}

function Reasons({ label, reasons, hasLinks }: { label: string; reasons: Reason[]; hasLinks: boolean }) {
  return (
    <ul className="list" aria-label={label}>
      {reasons.map((reason, index) => {
        const link = hasLinks && linkOf(reason);
        const hue = reason.advisory ? 'blue' : reason.level === 'critical' ? 'red' : 'amber';
        return (
          <li key={index} className={`reason hue-${hue}`}>
            <div className="reason-text">
              <p>
                <ServerMessage>{reason.message}</ServerMessage>
              </p>
              <p className="muted small">
                <strong>Next step:</strong> <ServerMessage>{reason.action}</ServerMessage>
              </p>
            </div>
            {link && (
              <Link href={link[1]} className="small">
                {link[0]}
              </Link>
            )}
          </li>
        );
      })}
    </ul>
  );
}

export function HealthCard({ health, isOutage }: { health: Health; isOutage: boolean }) {
  const level = isOutage ? 'critical' : health.level;
  const Icon = ICONS[level];
  const problems = health.reasons.filter((reason) => !reason.advisory);
  const advice = health.reasons.filter((reason) => reason.advisory);
  return (
    <section className="card health" aria-label="Health">
      <div className="health-summary" role="status">
        <span className={`health-icon tone-${LEVELS[level].tone}`}>
          <Icon size={24} aria-hidden />
        </span>
        <div>
          <h2>{isOutage ? 'The metadata service is down' : LEVELS[level].label}</h2>
          <p className="muted">{SUMMARIES[level]}</p>
        </div>
      </div>
      {problems.length > 0 && <Reasons label="Problems" reasons={problems} hasLinks={!isOutage} />}
      {advice.length > 0 && (
        <details className="disclosure">
          <summary>{formatCount(advice.length, 'suggestion')} for the layout</summary>
          <Reasons label="Suggestions" reasons={advice} hasLinks={!isOutage} />
        </details>
      )}
    </section>
  );
}
