import { formatNumber } from '../../lib/format';
import type { Groups } from './cluster';

const STATES = [
  ['clean', 'clean', 'accent'],
  ['moving', 'moving', 'blue'],
  ['degraded', 'degraded', 'amber'],
  ['at_risk', 'without redundancy', 'orange'],
  ['unreadable', 'unreadable', 'red'],
] as const;

/** The placement groups by state. */
export function GroupsBar({ groups }: { groups: Groups }) {
  const present = STATES.filter(([state]) => groups[state] > 0);
  if (present.length === 0) return <p className="muted small">There are no placement groups yet.</p>;
  return (
    <div className="tight">
      <div className="groups-bar" aria-hidden>
        {present.map(([state, , hue]) => (
          <span key={state} className={`hue-${hue}`} style={{ flexGrow: groups[state] }} />
        ))}
      </div>
      <ul className="legend" aria-label="Placement groups by state">
        {present.map(([state, label, hue]) => (
          <li key={state} className={`hue-${hue}`}>
            {formatNumber(groups[state])} {label}
          </li>
        ))}
      </ul>
    </div>
  );
}
