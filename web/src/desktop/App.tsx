import { Activity, GitMerge, PowerOff, Settings, X } from 'lucide-react';
import { Link } from 'react-aria-components';
import { errorMessage } from '../api/client';
import { ErrorBoundary } from '../app/ErrorBoundary';
import { asSentence, formatNumber } from '../lib/format';
import { t } from '../lib/i18n';
import { Badge, Button, EmptyState, Logo, Notice, Skeleton } from '../ui';
import { ActivityPage } from './activity/ActivityPage';
import { call, type Overview } from './api';
import { ConflictsPage } from './conflicts/ConflictsPage';
import { useSnapshot } from './overview';
import { Action } from './parts';
import { routes, useRoute } from './routes';
import { SettingsPage } from './settings/SettingsPage';
import { AddPage } from './setup/AddPage';
import { DonePage } from './setup/DonePage';
import { SignInPage } from './setup/SignInPage';
import { countDecisions } from './status';

const LINKS = [
  { href: routes.activity, label: t('Activity'), icon: Activity },
  { href: routes.conflicts, label: t('Conflicts'), icon: GitMerge },
  { href: routes.settings, label: t('Settings'), icon: Settings },
];

export function App() {
  const { overview, error } = useSnapshot();
  const { page } = useRoute();
  const isDone = page === routes.done;
  const live = error || isDone ? undefined : overview;
  function content() {
    if (overview && isDone) return <DonePage overview={overview} />;
    if (error) return <Closed error={error} />;
    return overview ? <CurrentPage overview={overview} /> : <Skeleton />;
  }
  return (
    <div className="shell-main window">
      <header className="topbar">
        <Logo />
        {live && live.accounts.length > 0 && (
          <Navigation page={page} decisions={countDecisions(live.folders)} />
        )}
      </header>
      <main className="shell-content">
        {live && live.notices.length > 0 && <Notices notices={live.notices} />}
        <ErrorBoundary resetKey={page}>{content()}</ErrorBoundary>
      </main>
    </div>
  );
}

function CurrentPage({ overview }: { overview: Overview }) {
  const { page, params } = useRoute();
  const named = overview.accounts.find(({ id }) => id === params.get('account'));
  const account = named ?? overview.accounts.find((one) => !one.is_signed_out) ?? overview.accounts[0];
  if (!account || page === routes.signIn())
    return <SignInPage key={named?.id} overview={overview} account={named} />;
  if (page === routes.add()) return <AddPage key={account.id} overview={overview} account={account} />;
  if (page === routes.conflicts) return <ConflictsPage folders={overview.folders} />;
  if (page === routes.settings) return <SettingsPage overview={overview} />;
  return <ActivityPage overview={overview} />;
}

function Navigation({ page, decisions }: { page: string; decisions: number }) {
  return (
    <nav className="row" aria-label={t('Main')}>
      {LINKS.map(({ href, label, icon: Icon }) => (
        <Link key={href} href={href} className="nav-link" aria-current={href === page ? 'page' : undefined}>
          <Icon className="desktop-only" size={18} aria-hidden />
          {label}
          {href === routes.conflicts && decisions > 0 && (
            <Badge tone="warning">{formatNumber(decisions)}</Badge>
          )}
        </Link>
      ))}
    </nav>
  );
}

/** They are above every page, because the step that causes one can also sign the user out. */
function Notices({ notices }: { notices: string[] }) {
  return (
    <div className="notices row" role="status">
      <Notice tone="accent">
        {notices.map((notice, index) => (
          <p key={index}>{asSentence(notice)}</p>
        ))}
      </Notice>
      <Action variant="ghost" icon={X} run={() => call('dismiss', {})}>
        {t('Dismiss')}
      </Action>
    </div>
  );
}

function Closed({ error }: { error: unknown }) {
  const retry = <Button onPress={() => location.reload()}>{t('Try again')}</Button>;
  return (
    <EmptyState icon={PowerOff} title={t('This window is closed')} actions={retry}>
      {errorMessage(error)}{' '}
      {t('To open the window again, start Holdfast from your applications, or use its tray icon.')}
    </EmptyState>
  );
}
