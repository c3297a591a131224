import { ScanSearch } from 'lucide-react';
import { Page } from '../../../ui';
import { usePools, useStatus, type ClusterStatus, type Device } from '../cluster';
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
  const scrub = useAdminChange(() => admin.POST('/v1/scrub'), 'Scrub started');
  const compaction = jobs.find(({ job }) => job === 'compaction');
  const scrubNow = (
    <ChangeButton icon={ScanSearch} isPending={scrub.isPending} onPress={() => scrub.mutate()}>
      Scrub now
    </ChangeButton>
  );
  return (
    <>
      <Section title="Placement groups">
        <GroupsBar groups={groups} />
        {devices.some(({ up, duty }) => !up && duty === 'serving') && (
          <p className="muted small">
            The shards of a disk that is down are rebuilt when it is replaced, removed, or down for long
            enough to be marked out.
          </p>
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
    <Page title="Jobs" actions={<RateLimit />}>
      <Loaded query={status} rows={6}>
        {(data) => <Jobs status={data} />}
      </Loaded>
    </Page>
  );
}
