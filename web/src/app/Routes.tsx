import { useQuery } from '@tanstack/react-query';
import { Compass, HardDrive, Plus } from 'lucide-react';
import { useEffect, useState, type ComponentType } from 'react';
import { spacesQuery, type Space } from '../api';
import { FilesPage } from '../features/files/FilesPage';
import { useSpaceEvents } from '../features/files/live';
import { NewSpaceDialog } from '../features/spaces/SpaceDialogs';
import { ShareTargetPage } from '../features/uploads';
import { usePageTitle } from '../lib/hooks';
import { isConsolePath, navigate, routes, useLocation } from '../lib/router';
import { Button, EmptyState, ErrorState, LinkButton, Skeleton } from '../ui';
import { AccountPage, ActivityPage, OfflinePage, SearchPage, SharedByMePage, TrashPage } from './lazy';
import { Redirect } from './Redirect';

const SPACE_PAGES: Record<string, ComponentType<{ space: Space }> | undefined> = {
  '/search': SearchPage,
  '/trash': TrashPage,
  '/activity': ActivityPage,
  '/sharing': SharedByMePage,
};

export function LoadingPage() {
  return (
    <div className="page">
      <Skeleton rows={8} />
    </div>
  );
}

function NotFound({ title, children }: { title: string; children: string }) {
  usePageTitle(title);
  return (
    <EmptyState
      icon={Compass}
      title={title}
      actions={<LinkButton href={routes.home}>Go to your files</LinkButton>}
    >
      {children}
    </EmptyState>
  );
}

function Home({ spaces }: { spaces: Space[] }) {
  const [creating, setCreating] = useState(false);
  const first = spaces.find((space) => !space.shared) ?? spaces[0];
  usePageTitle('Files');
  useEffect(() => {
    if (first) navigate(routes.files(first), { replace: true });
  }, [first]);
  if (first) return null;
  const create = (
    <Button variant="primary" icon={Plus} onPress={() => setCreating(true)}>
      Create a space
    </Button>
  );
  return (
    <>
      <EmptyState icon={HardDrive} title="Create your first space" actions={create}>
        A space is a top-level folder. You can sync it to your computers and share what is in it.
      </EmptyState>
      {creating && <NewSpaceDialog onClose={() => setCreating(false)} />}
    </>
  );
}

function LiveUpdates({ space }: { space: Space }) {
  useSpaceEvents(space);
  return null;
}

export function Routes({ space }: { space?: Space }) {
  const { pathname, searchParams } = useLocation();
  const spaces = useQuery(spacesQuery);

  if (pathname === routes.account) return <AccountPage />;
  if (pathname === routes.offline) return <OfflinePage />;
  if (pathname === routes.shareTarget) return <ShareTargetPage />;
  if (pathname === routes.people) return <Redirect to={routes.users} />;

  if (isConsolePath(pathname)) {
    return <NotFound title="For administrators only">Ask an administrator if you need the console.</NotFound>;
  }

  const isHome = pathname === routes.home || pathname === routes.setup;
  const SpacePage = SPACE_PAGES[pathname];
  if (!isHome && !SpacePage && pathname !== '/files') {
    return <NotFound title="Page not found">There is no page at this address.</NotFound>;
  }
  if (spaces.isPending) return <LoadingPage />;
  if (!spaces.data) {
    const offline = <LinkButton href={routes.offline}>Offline files</LinkButton>;
    return <ErrorState error={spaces.error} onRetry={spaces.refetch} actions={offline} />;
  }
  if (isHome) return <Home spaces={spaces.data} />;
  if (!space) {
    return <NotFound title="Space not found">It was removed, or it is no longer shared with you.</NotFound>;
  }
  if (SpacePage) {
    return (
      <>
        <LiveUpdates space={space} />
        <SpacePage key={space.id} space={space} />
      </>
    );
  }
  const path = searchParams.get('path') ?? '';
  return <FilesPage key={routes.files(space, path)} space={space} path={path} />;
}
