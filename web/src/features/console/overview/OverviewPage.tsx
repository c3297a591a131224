import { Link } from 'react-aria-components';
import { rich, t } from '../../../lib/i18n';
import { manualUrl } from '../../../lib/manual';
import { Page } from '../../../ui';
import { useHealth, useOutage } from '../health/health';
import { HealthCard } from '../health/HealthCard';
import { Loaded, Section } from '../shared';
import { BackupLine } from './BackupLine';
import { Busiest } from './Busiest';
import { CapacityCards } from './CapacityCards';
import { Checklist } from './Checklist';
import { DurabilityCard } from './DurabilityCard';
import { TrafficCharts } from './TrafficCharts';
import './overview.css';

function OutageGuide() {
  return (
    <Section title={t('What this means')}>
      <ul className="bullets">
        <li>{t('The metadata service needs a majority of its members, called a quorum.')}</li>
        <li>
          {t('Without it, S3, sync, the web app and signing in do not work. The outage deletes no data.')}
        </li>
        <li>{t('Stay signed in: you cannot sign in again until the quorum is back.')}</li>
        <li>{t('Start the members that are down. This page continues by itself when they answer.')}</li>
        <li>
          {rich('If the members are lost for good, <link>recover the metadata</link>.', {
            link: (text) => (
              <Link href={manualUrl('operations/recovery.html')} target="_blank">
                {text}
              </Link>
            ),
          })}
        </li>
      </ul>
    </Section>
  );
}

export function OverviewPage() {
  const health = useHealth();
  const isOutage = useOutage();
  return (
    <Page title={t('Overview')}>
      <Loaded query={health} rows={2}>
        {(data) => <HealthCard health={data} isOutage={isOutage} />}
      </Loaded>
      {!isOutage && health.data?.level !== 'critical' && <Checklist />}
      {isOutage ? (
        <OutageGuide />
      ) : (
        <>
          <div className="card-grid">
            <CapacityCards />
            <DurabilityCard />
          </div>
          <BackupLine />
          <TrafficCharts />
          <Busiest />
        </>
      )}
    </Page>
  );
}
