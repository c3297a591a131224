import { Compass } from 'lucide-react';
import { Route, Switch } from 'wouter';
import { t } from '../../lib/i18n';
import { routes } from '../../lib/router';
import { EmptyState, LinkButton, Page } from '../../ui';
import { AuditPage } from './audit/AuditPage';
import { FileLogPage } from './audit/FileLogPage';
import { BackupPage } from './backup/BackupPage';
import { BucketsPage } from './buckets/BucketsPage';
import { OutageBanner } from './health/OutageBanner';
import { IntegrationsPage } from './integrations/IntegrationsPage';
import { JobsPage } from './jobs/JobsPage';
import { LimitsPage } from './limits/LimitsPage';
import { MailPage } from './mail/MailPage';
import { OverviewPage } from './overview/OverviewPage';
import { GroupsPage, GuestsPage, IamPage, KeysPage, LinksPage, SharesPage, UsersPage } from './people';
import { SearchPage } from './search/SearchPage';
import { SignOnPage } from './sign-on';
import { TeamsPage } from './teams/TeamsPage';
import { TopologyPage } from './topology/TopologyPage';
import './console.css';

function UnknownPage() {
  const back = <LinkButton href={routes.console}>{t('Go to the overview')}</LinkButton>;
  return (
    <Page title={t('Page not found')}>
      <EmptyState icon={Compass} title={t('The console has no page at this address')} actions={back} />
    </Page>
  );
}

export function Console() {
  return (
    <div className="console">
      <OutageBanner />
      <Switch>
        <Route path={routes.console} component={OverviewPage} />
        <Route path={routes.topology} component={TopologyPage} />
        <Route path={routes.jobs} component={JobsPage} />
        <Route path={routes.backup} component={BackupPage} />
        <Route path={routes.buckets} component={BucketsPage} />
        <Route path={routes.integrations} component={IntegrationsPage} />
        <Route path={routes.searchIndex} component={SearchPage} />
        <Route path={routes.links} component={LinksPage} />
        <Route path={routes.users} component={UsersPage} />
        <Route path={routes.teams} component={TeamsPage} />
        <Route path={routes.groups} component={GroupsPage} />
        <Route path={routes.guests} component={GuestsPage} />
        <Route path={routes.signOn} component={SignOnPage} />
        <Route path={routes.mail} component={MailPage} />
        <Route path={routes.audit} component={AuditPage} />
        <Route path={routes.iam} component={IamPage} />
        <Route path={routes.keys} component={KeysPage} />
        <Route path={routes.shares} component={SharesPage} />
        <Route path={routes.limits} component={LimitsPage} />
        <Route path={routes.fileLog} component={FileLogPage} />
        <Route component={UnknownPage} />
      </Switch>
    </div>
  );
}
