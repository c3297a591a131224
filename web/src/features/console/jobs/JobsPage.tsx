import { ScanSearch } from 'lucide-react';
import { t } from '../../../lib/i18n';
import { Page } from '../../../ui';
import { usePools, useStatus, type ClusterStatus, type Device } from '../cluster';
import { diskName } from '../figures';
import { GroupsBar } from '../GroupsBar';
import { admin, ChangeButton, Loaded, Section, useAdminChange } from '../shared';
import { DamagedObjects } from './DamagedObjects';
import { JobCard } from './JobCard';
import { MigrationCard } from './MigrationCard';
import { RateLimit } from './RateLimit';

function scrubProgress(devices: Device[]): number {
  const percents = devices.flatMap(({ up, scrubbed }) => (up && scrubbed != null ? [scrubbed] : []));
  return percents.reduce((sum, percent) => sum + percent, 0) / 100 / Math.max(1, percents.length);
}

function Jobs({ status: { jobs, devices, groups } }: { status: ClusterStatus }) {
  const pools = usePools().data ?? [];
  const scrub = useAdminChange(() => admin.POST('/v1/scrub'), t('Scrub started'));
  const compaction = jobs.find(({ job }) => job === 'compaction');
  const down = devices.filter(({ up, duty }) => !up && duty === 'serving');
  const scrubNow = (
    <ChangeButton icon={ScanSearch} isPending={scrub.isPending} onPress={() => scrub.mutate()}>
      {t('Scrub now')}
    </ChangeButton>
  );
  return (
    <>
      <Section title={t('Placement groups')}>
        <GroupsBar groups={groups} />
        {down.length > 0 && (
          <div className="effect muted small">
            <p>
              {t(
                'The shards of a disk that is down are rebuilt when it is replaced, removed, or down for long enough to be marked out.',
              )}
            </p>
            <ul className="bullets">
              {down.map((disk) => (
                <li key={disk.device}>{t('Disk {disk} is down', { disk: diskName(disk) })}</li>
              ))}
            </ul>
          </div>
        )}
      </Section>
      {compaction &&
        pools.map(
          (pool) =>
            pool.change && (
              <MigrationCard key={pool.pool} pool={pool} change={pool.change} compaction={compaction} />
            ),
        )}
      <div className="card-pairs">
        {jobs.map((job) =>
          job.job === 'scrub' ? (
            <JobCard key={job.job} job={job} progress={scrubProgress(devices)} actions={scrubNow} />
          ) : (
            <JobCard key={job.job} job={job} />
          ),
        )}
      </div>
      <DamagedObjects />
    </>
  );
}

export function JobsPage() {
  const status = useStatus();
  return (
    <Page title={t('Jobs')} actions={<RateLimit />}>
      <Loaded query={status} rows={6}>
        {(data) => <Jobs status={data} />}
      </Loaded>
    </Page>
  );
}
