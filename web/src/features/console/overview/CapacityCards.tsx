import type { AdminSchemas } from '../../../api';
import { formatBytes, formatDuration } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { ProgressBar } from '../../../ui';
import { clusterFill, useCapacity } from '../cluster';
import { percent } from '../figures';
import { Facts, Loaded, Section } from '../shared';
import { Figure } from './Figure';

type Outlook = AdminSchemas['CapacityOutlook'];

/** Tiny objects live in the metadata, and would pass for savings in a nearly empty cluster. */
const SAVINGS_FROM_BYTES = 1e6;

function forecast({ growth_per_day: growth, days_until_full: days }: Outlook): string {
  if (growth == null) return t('Needs six hours of history');
  if (days == null) return t('Not growing');
  if (days > 3650) return t('Lasts over 10 years');
  return days < 1
    ? t('Full within a day')
    : t('Full in about {duration}', { duration: formatDuration(days * 86_400) });
}

function Capacity({ outlook }: { outlook: Outlook }) {
  const { usable_total: total, usable_free: free, growth_per_day: growth } = outlook;
  const used = clusterFill(outlook);
  return (
    <div className="tight">
      <Figure value={formatBytes(free)}>{t('free of {total}', { total: formatBytes(total) })}</Figure>
      <ProgressBar label={t('Usable capacity in use')} value={used} danger={used >= 0.9} />
      <Facts
        facts={[
          [t('Fill'), percent(used)],
          [
            t('Growth'),
            growth != null &&
              t('{size} a day', { size: (growth < 0 ? '−' : '') + formatBytes(Math.abs(growth)) }),
          ],
          [t('Forecast'), forecast(outlook)],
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
      <Figure value={`${Math.floor(share * 100)}%`}>{t('{size} saved', { size: formatBytes(saved) })}</Figure>
      <ProgressBar label={t('Share saved')} value={share} />
      <Facts
        facts={[
          [t('Objects and versions'), formatBytes(logical)],
          [t('Stored, before parity'), formatBytes(stored)],
        ]}
      />
    </div>
  );
}

export function CapacityCards() {
  const query = useCapacity();
  return (
    <>
      <Section title={t('Usable capacity')}>
        <Loaded query={query} rows={2}>
          {(outlook) => <Capacity outlook={outlook} />}
        </Loaded>
      </Section>
      <Section title={t('Dedup and compression')}>
        <Loaded query={query} rows={2}>
          {(outlook) => <Savings outlook={outlook} />}
        </Loaded>
      </Section>
    </>
  );
}
