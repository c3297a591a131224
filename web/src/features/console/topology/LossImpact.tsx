import { queryString } from '../../../lib/query-string';
import { Notice } from '../../../ui';
import type { Groups, Reason } from '../cluster';
import { GroupsBar } from '../GroupsBar';
import { Prose } from '../Prose';
import { Facts, Loaded, Status, useAdminQuery } from '../shared';

interface Impact {
  ok: boolean;
  quorum: boolean;
  reads: boolean;
  writes: boolean;
  groups: Groups;
  reasons: Reason[];
}

const verdict = (holds: boolean, yes: string, no: string) => (
  <Status tone={holds ? 'accent' : 'danger'}>{holds ? yes : no}</Status>
);

/** What a route such as /v1/what-if says about a loss. */
export function ImpactReport({ path }: { path: string }) {
  const query = useAdminQuery<Impact>(path, { refreshMs: 10_000 });
  return (
    <Loaded query={query}>
      {(impact) => (
        <div className="tight">
          <Facts
            facts={[
              ['Reads', verdict(impact.reads, 'Continue', 'Fail')],
              ['Writes', verdict(impact.writes, 'Continue', 'Fail')],
              ['Metadata quorum', verdict(impact.quorum, 'Holds', 'Lost')],
            ]}
          />
          <p className="muted">Placement groups</p>
          <GroupsBar groups={impact.groups} />
          {impact.reasons.map(({ message }) => (
            <Notice key={message} tone="warning">
              <Prose>{message}</Prose>
            </Notice>
          ))}
        </div>
      )}
    </Loaded>
  );
}

/** `lose` names hosts or disks. */
export function LossImpact({ lose }: { lose: string[] }) {
  return (
    <div className="tight panel-part">
      <h3>If it were lost now</h3>
      <ImpactReport path={`/v1/what-if${queryString({ lose: lose.join(',') })}`} />
    </div>
  );
}
