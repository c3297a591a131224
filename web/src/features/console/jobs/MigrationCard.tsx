import { formatBytes, formatCount, formatDuration } from '../../../lib/format';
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
  const atLeast = change.truncated ? 'More than ' : '';
  return (
    <Section
      title={pool.pool === 0 ? 'Pool migration' : `Migration of ${pool.class}`}
      description={`Rewrites data from ${change.from.join(' and ')} to ${pool.profile} over ${pool.domain}s, as part of compaction.`}
      actions={
        change.waits_for ? <Status tone="warning">Waiting</Status> : <Status tone="accent">Running</Status>
      }
    >
      <ProgressBar label="Migration progress" value={1 - change.groups_left / Math.max(1, change.groups)} />
      <Facts
        facts={[
          ['Left', `${atLeast}${formatCount(change.packs_left, 'pack')}, ${formatBytes(change.bytes_left)}`],
          ['Waits for', change.waits_for],
          ['Rate', rate > 0 && `${formatBytes(rate)}/s`],
          ['Time left', rate > 0 && `${atLeast || 'About '}${formatDuration(change.bytes_left / rate)}`],
        ]}
      />
      <div className="row card-actions">
        <PauseButton job={compaction} />
      </div>
    </Section>
  );
}
