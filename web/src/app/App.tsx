import { QueryClientProvider, useQuery, type UseQueryResult } from '@tanstack/react-query';
import { Suspense, useEffect, useRef } from 'react';
import { Link, RouterProvider } from 'react-aria-components';
import { Redirect, Route, Switch } from 'wouter';
import { queryClient, sessionQuery } from '../api';
import { EntryFrame } from '../features/entry/EntryFrame';
import { SignInPage } from '../features/entry/SignInPage';
import { t } from '../lib/i18n';
import { isConsolePath, navigate, routes, useLocation } from '../lib/router';
import { ErrorState, LinkButton, Logo, Spinner, Toasts } from '../ui';
import { ErrorBoundary } from './ErrorBoundary';
import {
  ConfirmAddressPage,
  ConnectPage,
  ForgotPasswordPage,
  InvitationPage,
  OfflinePage,
  SetupPage,
} from './lazy';
import { Shell } from './Shell';
import './shell.css';

const RETRY_MS = 10_000;

/** For copies from a release that did not remember its user. */
function OfflineWithoutSession() {
  return (
    <div className="shell-main">
      <header className="topbar">
        <Link href={routes.home} className="brand">
          <Logo />
        </Link>
      </header>
      <main className="shell-content">
        <OfflinePage />
      </main>
    </div>
  );
}

function NoSession({ session }: { session: UseQueryResult }) {
  if (session.isPending) {
    return (
      <div className="splash muted" role="status" aria-label={t('Loading')}>
        <Spinner size={24} />
      </div>
    );
  }
  return (
    <EntryFrame title={t('Server not available')}>
      <ErrorState
        error={session.error}
        onRetry={session.refetch}
        actions={<LinkButton href={routes.offline}>{t('Offline files')}</LinkButton>}
      />
    </EntryFrame>
  );
}

function Entry() {
  const { pathname } = useLocation();
  const session = useQuery({
    ...sessionQuery,
    refetchInterval: ({ state }) => (state.data ? false : RETRY_MS),
  });
  const user = session.data?.user;

  // When a session ends and somebody else signs in, nothing of the first user may stay in memory.
  const firstUser = useRef<string>(undefined);
  useEffect(() => {
    firstUser.current ??= user?.name;
    if (user && user.name !== firstUser.current) location.replace(routes.home);
  }, [user]);

  const needsConsole = session.data?.outage && !isConsolePath(pathname) && pathname !== routes.offline;
  return (
    <Switch>
      <Route path={routes.invitation} component={InvitationPage} />
      <Route path={routes.confirmAddress} component={ConfirmAddressPage} />
      {needsConsole && (
        <Route>
          <Redirect to={routes.console} replace />
        </Route>
      )}
      {user && <Route path={routes.connect} component={ConnectPage} />}
      {user && (
        <Route>
          <Shell user={user} />
        </Route>
      )}
      {session.data && <Route path={routes.forgotPassword} component={ForgotPasswordPage} />}
      {session.data && <Route>{session.data.setup_needed ? <SetupPage /> : <SignInPage />}</Route>}
      <Route path={routes.offline} component={OfflineWithoutSession} />
      <Route>
        <NoSession session={session} />
      </Route>
    </Switch>
  );
}

export function App() {
  return (
    <QueryClientProvider client={queryClient}>
      <RouterProvider navigate={(url) => navigate(url)}>
        <ErrorBoundary>
          <Suspense>
            <Entry />
          </Suspense>
        </ErrorBoundary>
        <Toasts />
      </RouterProvider>
    </QueryClientProvider>
  );
}
