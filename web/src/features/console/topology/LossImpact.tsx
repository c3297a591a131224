import { useQuery } from '@tanstack/react-query';
import type { AdminSchemas } from '../../../api';
import { t } from '../../../lib/i18n';
import { Notice } from '../../../ui';
import { GroupsBar } from '../GroupsBar';
import { adminQuery, Facts, Loaded, ServerMessage, Status, type AdminQuery } from '../shared';

const verdict = (holds: boolean, yes: string, no: string) => (
  <Status tone={holds ? 'accent' : 'danger'}>{holds ? yes : no}</Status>
);

/** One message, because "Continue" alone is translated as a button's label. */
const requests = (works: boolean) => (
  <Status tone={works ? 'accent' : 'danger'}>
    {t('{works, select, true {Continue} other {Fail}}', { works: String(works) })}
  </Status>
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
              [t('Reads'), requests(impact.reads)],
              [t('Writes'), requests(impact.writes)],
              [t('Metadata quorum'), verdict(impact.quorum, t('Holds'), t('Lost'))],
            ]}
          />
          <p className="muted">{t('Placement groups')}</p>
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
      <h3>{t('If it were lost now')}</h3>
      <ImpactReport query={adminQuery('/v1/what-if', { query: { lose: lose.join(',') } })} />
    </div>
  );
}
