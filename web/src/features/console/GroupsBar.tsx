import { t } from '../../lib/i18n';
import type { Groups } from './cluster';

const STATES = [
  ['clean', (count: number) => t('{count, number} clean', { count }), 'accent'],
  ['moving', (count: number) => t('{count, number} moving', { count }), 'blue'],
  ['degraded', (count: number) => t('{count, number} degraded', { count }), 'amber'],
  ['at_risk', (count: number) => t('{count, number} without redundancy', { count }), 'orange'],
  ['unreadable', (count: number) => t('{count, number} unreadable', { count }), 'red'],
] as const;

/** The placement groups by state. */
export function GroupsBar({ groups }: { groups: Groups }) {
  const present = STATES.filter(([state]) => groups[state] > 0);
  if (present.length === 0) return <p className="muted small">{t('There are no placement groups yet.')}</p>;
  return (
    <div className="tight">
      <div className="groups-bar" aria-hidden>
        {present.map(([state, , hue]) => (
          <span key={state} className={`hue-${hue}`} style={{ flexGrow: groups[state] }} />
        ))}
      </div>
      <ul className="legend" aria-label={t('Placement groups by state')}>
        {present.map(([state, label, hue]) => (
          <li key={state} className={`hue-${hue}`}>
            {label(groups[state])}
          </li>
        ))}
      </ul>
    </div>
  );
}
