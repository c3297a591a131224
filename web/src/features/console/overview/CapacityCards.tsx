import type { AdminSchemas } from '../../../api';
import { formatBytes, formatDuration } from '../../../lib/format';
import { ProgressBar } from '../../../ui';
import { Facts, Loaded, Section, useAdminQuery } from '../shared';
import { Figure } from './Figure';

type Outlook = AdminSchemas['CapacityOutlook'];

/** Tiny objects live in the metadata, and would pass for savings in a nearly empty cluster. */
const SAVINGS_FROM_BYTES = 1e6;

function forecast({ growth_per_day: growth, days_until_full: days }: Outlook): string {
  if (growth == null) return 'Needs six hours of history';
  if (days == null) return 'Not growing';
  if (days > 3650) return 'Lasts over 10 years';
  return days < 1 ? 'Full within a day' : `Full in about ${formatDuration(days * 86_400)}`;
}

function Capacity({ outlook }: { outlook: Outlook }) {
  const { usable_total: total, usable_free: free, growth_per_day: growth } = outlook;
  const used = total > 0 ? 1 - free / total : 0;
  return (
    <div className="tight">
      <Figure value={formatBytes(free)}>{`free of ${formatBytes(total)}`}</Figure>
      <ProgressBar label="Usable capacity in use" value={used} danger={used >= 0.9} />
      <Facts
        facts={[
          growth == null
            ? ['In use', `${Math.round(used * 100)}%`]
            : ['Growth', `${growth < 0 ? '−' : ''}${formatBytes(Math.abs(growth))} a day`],
          ['Forecast', forecast(outlook)],
        ]}
      />
    </div>
  );
}

function Savings({ outlook: { logical, stored } }: { outlook: Outlook }) {
  const saved = logical < SAVINGS_FROM_BYTES ? 0 : Math.max(0, logical - stored);
  const share = logical > 0 ? saved / logical : 0;
  return (
    <div className="tight">
      <Figure value={`${Math.floor(share * 100)}%`}>{`${formatBytes(saved)} saved`}</Figure>
      <ProgressBar label="Share saved" value={share} />
      <Facts
        facts={[
          ['Objects and versions', formatBytes(logical)],
          ['Stored, before parity', formatBytes(stored)],
        ]}
      />
    </div>
  );
}

export function CapacityCards() {
  const query = useAdminQuery('/v1/capacity', {}, { refreshMs: 15_000 });
  return (
    <>
      <Section title="Usable capacity">
        <Loaded query={query} rows={2}>
          {(outlook) => <Capacity outlook={outlook} />}
        </Loaded>
      </Section>
      <Section title="Dedup and compression">
        <Loaded query={query} rows={2}>
          {(outlook) => <Savings outlook={outlook} />}
        </Loaded>
      </Section>
    </>
  );
}
