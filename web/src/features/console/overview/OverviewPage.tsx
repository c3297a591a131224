import { Page } from '../../../ui';
import { useHealth, useOutage } from '../health/health';
import { HealthCard } from '../health/HealthCard';
import { Loaded, Section } from '../shared';
import { BackupLine } from './BackupLine';
import { CapacityCards } from './CapacityCards';
import { DurabilityCard } from './DurabilityCard';
import { TrafficCharts } from './TrafficCharts';
import './overview.css';

function OutageGuide() {
  return (
    <Section title="What this means">
      <ul className="bullets">
        <li>The metadata service needs a majority of its members, called a quorum.</li>
        <li>Without it, S3, sync, the web app and signing in do not work. The outage deletes no data.</li>
        <li>Stay signed in: you cannot sign in again until the quorum is back.</li>
        <li>Start the members that are down. This page continues by itself when they answer.</li>
        <li>If they are lost for good, follow "Recovery" in the operations manual.</li>
      </ul>
    </Section>
  );
}

export function OverviewPage() {
  const health = useHealth();
  const isOutage = useOutage();
  return (
    <Page title="Overview">
      <Loaded query={health} rows={2}>
        {(data) => <HealthCard health={data} isOutage={isOutage} />}
      </Loaded>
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
        </>
      )}
    </Page>
  );
}
