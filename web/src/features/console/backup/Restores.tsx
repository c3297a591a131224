// The restores into the running site.
import type { AdminSchemas } from '../../../api';
import { formatBytes, formatNumber } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { displayName, Notice, ProgressBar } from '../../../ui';
import { formatMoment } from '../audit/time';
import { LIVE } from '../cluster';
import {
  admin,
  ChangeButton,
  Facts,
  Loaded,
  Section,
  ServerMessage,
  Status,
  useAdminChange,
  useAdminQuery,
  type Tone,
} from '../shared';

type Job = AdminSchemas['RestoreJob'];

const STATES: Record<Job['state'], { label: string; tone: Tone }> = {
  running: { label: t('Running'), tone: 'neutral' },
  stopped: { label: t('Stopped'), tone: 'warning' },
  done: { label: t('Done'), tone: 'accent' },
  incomplete: { label: t('Incomplete'), tone: 'danger' },
};

const hasEnded = ({ state }: Job) => state === 'done' || state === 'incomplete';

function Failures({ job: { failures, files_failed } }: { job: Job }) {
  return (
    <details className="disclosure">
      <summary>
        {t('{count, plural, one {# file was} other {# files were}} not fully restored', {
          count: files_failed,
        })}
      </summary>
      <ul className="bullets">
        {failures.map(({ path, cause }, index) => (
          <li key={index}>
            <strong>{displayName(path)}</strong>: <ServerMessage>{cause}</ServerMessage>
          </li>
        ))}
        {files_failed > failures.length && <li>{t('The log of the metadata leader names the others.')}</li>}
      </ul>
    </details>
  );
}

function Restore({ job }: { job: Job }) {
  const { id, state, files, files_done } = job;
  const isRunning = state === 'running';
  const isUnfinished = !hasEnded(job);
  const toggle = useAdminChange(() =>
    admin.POST(isRunning ? '/v1/restores/{id}/stop' : '/v1/restores/{id}/resume', {
      params: { path: { id } },
    }),
  );
  return (
    <li className="stack backup-restore">
      <div className="row wrap">
        <h3 className="section-title">{displayName(`${job.bucket}/${job.path}`)}</h3>
        <Status tone={STATES[state].tone}>{STATES[state].label}</Status>
        {isUnfinished && (
          <ChangeButton isPending={toggle.isPending} onPress={() => toggle.mutate()}>
            {isRunning ? t('Stop') : t('Resume')}
          </ChangeButton>
        )}
      </div>
      {isUnfinished && <ProgressBar label={t('Restore progress')} value={files ? files_done / files : 0} />}
      <Facts
        facts={[
          [t('Destination'), displayName(`${job.to_bucket}/${job.to_path}`)],
          [t('Backup time'), formatMoment(job.time_ms)],
          [
            t('Files processed'),
            files == null
              ? t('None yet')
              : t('{part} of {total}', { part: formatNumber(files_done), total: formatNumber(files) }),
          ],
          [t('Data restored'), formatBytes(job.bytes)],
        ]}
      />
      {job.problem && (
        <Notice tone="warning">
          <ServerMessage>{job.problem}</ServerMessage>
        </Notice>
      )}
      {job.notes.map((note) => (
        <Notice key={note}>
          <ServerMessage>{note}</ServerMessage>
        </Notice>
      ))}
      {job.files_failed > 0 && <Failures job={job} />}
    </li>
  );
}

function List({ jobs }: { jobs: Job[] }) {
  return (
    <ul className="list">
      {jobs.map((job) => (
        <Restore key={job.id} job={job} />
      ))}
    </ul>
  );
}

/** Only for full administrators: the server refuses the list to read-only ones. */
export function Restores() {
  const query = useAdminQuery('/v1/restores', {}, LIVE);
  if (query.isPending || query.data?.length === 0) return null;
  const jobs = [...(query.data ?? [])].reverse();
  const earlier = jobs.slice(1).filter(hasEnded);
  return (
    <Section
      title={t('Restores')}
      description={t('Restores run one after another. If you stop one, its restored files stay.')}
    >
      <Loaded query={query}>{() => <List jobs={jobs.filter((job) => !earlier.includes(job))} />}</Loaded>
      {earlier.length > 0 && (
        <details className="disclosure">
          <summary>
            {t('Earlier restores: {count, number}{incomplete, plural, =0 {} other {, # incomplete}}', {
              count: earlier.length,
              incomplete: earlier.filter(({ state }) => state === 'incomplete').length,
            })}
          </summary>
          <List jobs={earlier} />
        </details>
      )}
    </Section>
  );
}
