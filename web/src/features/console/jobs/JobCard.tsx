import { Pause, Play } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import { formatBytes, formatDuration } from '../../../lib/format';
import { ProgressBar } from '../../../ui';
import type { Job } from '../cluster';
import { admin, ChangeButton, ConfirmChange, Facts, Section, Status, useAdminChange } from '../shared';

interface JobTexts {
  title: string;
  work: string;
  whilePaused: string;
}

const TEXTS: Record<string, JobTexts> = {
  rebuild: {
    title: 'Rebuild',
    work: 'Recreates missing and damaged shards.',
    whilePaused: 'Missing shards are not recreated, so each further failure brings data closer to loss.',
  },
  rebalance: {
    title: 'Rebalance',
    work: 'Moves data after disks are added or drained.',
    whilePaused: 'New disks stay empty, and draining disks keep their data.',
  },
  scrub: {
    title: 'Scrub',
    work: 'Reads and verifies every shard.',
    whilePaused: 'Damaged shards go unnoticed until they are read.',
  },
  compaction: {
    title: 'Compaction',
    work: 'Frees the space of deleted data.',
    whilePaused: 'Deleted data keeps its space, and pool migrations wait.',
  },
};

/** During an upgrade, the leader can report a job that this console does not know. */
const textsOf = (job: string): JobTexts => TEXTS[job] ?? { title: job, work: '', whilePaused: '' };

const STATES: Record<string, ReactNode> = {
  idle: <Status tone="neutral">Idle</Status>,
  running: <Status tone="accent">Running</Status>,
  paused: <Status tone="warning">Paused</Status>,
};

export function PauseButton({ job: { job, state } }: { job: Job }) {
  const [asking, setAsking] = useState(false);
  const { title, whilePaused } = textsOf(job);
  const params = { path: { job } };
  const resume = useAdminChange(() => admin.POST('/v1/jobs/{job}/resume', { params }), `${title} resumed`);
  return (
    <>
      {state === 'paused' ? (
        <ChangeButton icon={Play} isPending={resume.isPending} onPress={() => resume.mutate()}>
          Resume
        </ChangeButton>
      ) : (
        <ChangeButton icon={Pause} onPress={() => setAsking(true)}>
          Pause
        </ChangeButton>
      )}
      {asking && (
        <ConfirmChange
          title={`Pause the ${job}?`}
          confirmLabel="Pause"
          done={`${title} paused`}
          onConfirm={() => admin.POST('/v1/jobs/{job}/pause', { params })}
          onClose={() => setAsking(false)}
        >
          <p>{whilePaused} The job stays paused across restarts, until you resume it.</p>
        </ConfirmChange>
      )}
    </>
  );
}

/** The server reports only what is left, so progress is measured against the most that this page has seen. */
function usePeak(left: number): number {
  const [seen, setSeen] = useState({ left, peak: left });
  if (left !== seen.left) setSeen({ left, peak: seen.left === 0 ? left : Math.max(left, seen.peak) });
  return seen.peak;
}

interface JobCardProps {
  job: Job;
  /** From 0 to 1, if the server knows it. */
  progress?: number;
  actions?: ReactNode;
}

export function JobCard({ job, progress, actions }: JobCardProps) {
  const { title, work } = textsOf(job.job);
  const left = job.left_bytes ?? Number(/\d+/.exec(job.left)?.[0] ?? 0);
  const peak = usePeak(left);
  const isFinished = job.state === 'idle' && peak > 0;
  return (
    <Section
      title={title}
      description={work}
      actions={isFinished ? <Status tone="accent">Finished</Status> : STATES[job.state]}
    >
      {peak > 0 && (
        <ProgressBar label={`${title} progress`} value={left === 0 ? 1 : (progress ?? 1 - left / peak)} />
      )}
      <Facts
        facts={[
          [
            'Left',
            left === 0 ? 'Nothing' : job.left + (job.left_bytes ? `, ${formatBytes(job.left_bytes)}` : ''),
          ],
          ['Rate', job.state === 'running' && `${formatBytes(job.bytes_per_s)}/s`],
          [
            'Time left',
            job.state === 'running' &&
              (job.estimate_s == null ? 'Not known yet' : `About ${formatDuration(job.estimate_s)}`),
          ],
        ]}
      />
      <div className="row wrap card-actions">
        <PauseButton job={job} />
        {actions}
      </div>
    </Section>
  );
}
