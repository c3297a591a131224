import { Pause, Play } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import { formatBytes, formatDuration } from '../../../lib/format';
import { t } from '../../../lib/i18n';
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
    title: t('Rebuild'),
    work: t('Recreates missing and damaged shards.'),
    whilePaused: t('Missing shards are not recreated, so each further failure brings data closer to loss.'),
  },
  rebalance: {
    title: t('Rebalance'),
    work: t('Moves data after disks are added or drained.'),
    whilePaused: t('New disks stay empty, and draining disks keep their data.'),
  },
  scrub: {
    title: t('Scrub'),
    work: t('Reads and verifies every shard.'),
    whilePaused: t('Damaged shards go unnoticed until they are read.'),
  },
  compaction: {
    title: t('Compaction'),
    work: t('Frees the space of deleted data.'),
    whilePaused: t('Deleted data keeps its space, and pool migrations wait.'),
  },
};

/** During an upgrade, the leader can report a job that this console does not know. */
const textsOf = (job: string): JobTexts => TEXTS[job] ?? { title: job, work: '', whilePaused: '' };

const STATES: Record<string, ReactNode> = {
  idle: <Status tone="neutral">{t('Idle')}</Status>,
  running: <Status tone="accent">{t('Running')}</Status>,
  paused: <Status tone="warning">{t('Paused')}</Status>,
};

export function PauseButton({ job: { job, state } }: { job: Job }) {
  const [asking, setAsking] = useState(false);
  const { title, whilePaused } = textsOf(job);
  const params = { path: { job } };
  const resume = useAdminChange(
    () => admin.POST('/v1/jobs/{job}/resume', { params }),
    t('{job} resumed', { job: title }),
  );
  return (
    <>
      {state === 'paused' ? (
        <ChangeButton icon={Play} isPending={resume.isPending} onPress={() => resume.mutate()}>
          {t('Resume')}
        </ChangeButton>
      ) : (
        <ChangeButton icon={Pause} onPress={() => setAsking(true)}>
          {t('Pause')}
        </ChangeButton>
      )}
      {asking && (
        <ConfirmChange
          title={t('Pause the {job}?', { job })}
          confirmLabel={t('Pause')}
          done={t('{job} paused', { job: title })}
          onConfirm={() => admin.POST('/v1/jobs/{job}/pause', { params })}
          onClose={() => setAsking(false)}
        >
          <p>
            {whilePaused} {t('The job stays paused across restarts, until you resume it.')}
          </p>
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
      actions={isFinished ? <Status tone="accent">{t('Finished')}</Status> : STATES[job.state]}
    >
      {peak > 0 && (
        <ProgressBar
          label={t('{job} progress', { job: title })}
          value={left === 0 ? 1 : (progress ?? 1 - left / peak)}
        />
      )}
      <Facts
        facts={[
          [
            t('Left'),
            left === 0 ? t('Nothing') : job.left + (job.left_bytes ? `, ${formatBytes(job.left_bytes)}` : ''),
          ],
          [t('Rate'), job.state === 'running' && `${formatBytes(job.bytes_per_s)}/s`],
          [
            t('Time left'),
            job.state === 'running' &&
              (job.estimate_s == null
                ? t('Not known yet')
                : t('About {duration}', { duration: formatDuration(job.estimate_s) })),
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
