import { QueryClientProvider, useQuery } from '@tanstack/react-query';
import { Suspense, useEffect, useRef } from 'react';
import { Link, RouterProvider } from 'react-aria-components';
import { queryClient, sessionQuery } from '../api';
import { EntryFrame } from '../features/entry/EntryFrame';
import { SetupPage } from '../features/entry/SetupPage';
import { SignInPage } from '../features/entry/SignInPage';
import { isConsolePath, navigate, routes, useLocation } from '../lib/router';
import { ErrorState, LinkButton, Logo, Spinner, Toasts } from '../ui';
import { ErrorBoundary } from './ErrorBoundary';
import { ConnectPage, InvitationPage, OfflinePage } from './lazy';
import { Redirect } from './Redirect';
import { Shell } from './Shell';
import './shell.css';

function Entry() {
  const { pathname } = useLocation();
  const session = useQuery(sessionQuery);
  const user = session.data?.user;

  // When a session ends and somebody else signs in, nothing of the first user may stay in memory.
  const firstUser = useRef<string>(undefined);
  useEffect(() => {
    firstUser.current ??= user?.name;
    if (user && user.name !== firstUser.current) location.replace(routes.home);
  }, [user]);

  if (pathname === routes.invitation) return <InvitationPage />;
  if (session.data?.outage && !isConsolePath(pathname) && pathname !== routes.offline)
    return <Redirect to={routes.console} />;
  if (user && pathname === routes.connect) return <ConnectPage />;
  if (user) return <Shell user={user} />;
  if (session.data) {
    const needed = session.data.setup_needed;
    return needed ? <SetupPage /> : <SignInPage />;
  }
  if (pathname === routes.offline) {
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
  if (session.isPending) {
    return (
      <div className="splash muted" role="status" aria-label="Loading">
        <Spinner size={24} />
      </div>
    );
  }
  return (
    <EntryFrame title="Server not available">
      <ErrorState
        error={session.error}
        onRetry={session.refetch}
        actions={<LinkButton href={routes.offline}>Offline files</LinkButton>}
      />
    </EntryFrame>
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
