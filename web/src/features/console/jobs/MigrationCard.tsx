import { formatBytes, formatDuration } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { ProgressBar } from '../../../ui';
import type { Job, Pool, PoolChange } from '../cluster';
import { Facts, Section, Status } from '../shared';
import { PauseButton } from './JobCard';

interface MigrationCardProps {
  pool: Pool;
  change: PoolChange;
  /** The job that rewrites the packs. */
  compaction: Job;
}

export function MigrationCard({ pool, change, compaction }: MigrationCardProps) {
  const rate = change.waits_for == null ? compaction.bytes_per_s : 0;
  const left = { count: change.packs_left, size: formatBytes(change.bytes_left) };
  const time = { duration: formatDuration(rate > 0 ? change.bytes_left / rate : 0) };
  return (
    <Section
      title={pool.pool === 0 ? t('Pool migration') : t('Migration of {name}', { name: pool.class })}
      description={t(
        'Rewrites data from {from} to {to} over {domain, select, device {disks} node {hosts} rack {racks} other {zones}}, as part of compaction.',
        { from: change.from.join(', '), to: pool.profile, domain: pool.domain },
      )}
      actions={
        change.waits_for ? (
          <Status tone="warning">{t('Waiting')}</Status>
        ) : (
          <Status tone="accent">{t('Running')}</Status>
        )
      }
    >
      <ProgressBar
        label={t('Migration progress')}
        value={1 - change.groups_left / Math.max(1, change.groups)}
      />
      <Facts
        facts={[
          [
            t('Left'),
            change.truncated
              ? t('More than {count, plural, one {# pack} other {# packs}}, {size}', left)
              : t('{count, plural, one {# pack} other {# packs}}, {size}', left),
          ],
          [t('Waits for'), change.waits_for],
          [t('Rate'), rate > 0 && `${formatBytes(rate)}/s`],
          [
            t('Time left'),
            rate > 0 && (change.truncated ? t('More than {duration}', time) : t('About {duration}', time)),
          ],
        ]}
      />
      <div className="row card-actions">
        <PauseButton job={compaction} />
      </div>
    </Section>
  );
}
