import { Compass } from 'lucide-react';
import type { ComponentType } from 'react';
import { routes, useLocation } from '../../lib/router';
import { EmptyState, LinkButton, Page } from '../../ui';
import { AuditPage } from './audit/AuditPage';
import { BucketsPage } from './buckets/BucketsPage';
import { OutageBanner } from './health/OutageBanner';
import { JobsPage } from './jobs/JobsPage';
import { OverviewPage } from './overview/OverviewPage';
import { GroupsPage, LinksPage, UsersPage } from './people';
import { SignOnPage } from './sign-on';
import { TopologyPage } from './topology/TopologyPage';
import './console.css';

const PAGES: Record<string, ComponentType | undefined> = {
  [routes.console]: OverviewPage,
  [routes.topology]: TopologyPage,
  [routes.jobs]: JobsPage,
  [routes.buckets]: BucketsPage,
  [routes.links]: LinksPage,
  [routes.users]: UsersPage,
  [routes.groups]: GroupsPage,
  [routes.signOn]: SignOnPage,
  [routes.audit]: AuditPage,
};

function UnknownPage() {
  const back = <LinkButton href={routes.console}>Go to the overview</LinkButton>;
  return (
    <Page title="Page not found">
      <EmptyState icon={Compass} title="The console has no page at this address" actions={back} />
    </Page>
  );
}

export function Console() {
  const Shown = PAGES[useLocation().pathname] ?? UnknownPage;
  return (
    <div className="console">
      <OutageBanner />
      <Shown />
    </div>
  );
}
