import { useQuery } from '@tanstack/react-query';
import type { AdminSchemas } from '../../../api';
import { Notice } from '../../../ui';
import { GroupsBar } from '../GroupsBar';
import { adminQuery, Facts, Loaded, ServerMessage, Status, type AdminQuery } from '../shared';

const verdict = (holds: boolean, yes: string, no: string) => (
  <Status tone={holds ? 'accent' : 'danger'}>{holds ? yes : no}</Status>
);

/** What a route such as /v1/what-if says about a loss. */
export function ImpactReport({ query }: { query: AdminQuery<AdminSchemas['Impact']> }) {
  const report = useQuery({ ...query, refetchInterval: 10_000 });
  return (
    <Loaded query={report}>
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
              <ServerMessage>{message}</ServerMessage>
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
      <ImpactReport query={adminQuery('/v1/what-if', { query: { lose: lose.join(',') } })} />
    </div>
  );
}
