import { useQuery } from '@tanstack/react-query';
import { Compass, FolderInput, HardDrive, Plus } from 'lucide-react';
import { Suspense, useState, type ComponentType, type ReactNode } from 'react';
import { Redirect, Route, Switch } from 'wouter';
import { spacesQuery, useUser, type Space } from '../api';
import { isUnknownId, useAddress } from '../features/files/address';
import { FilesPage } from '../features/files/FilesPage';
import { useSpaceEvents } from '../features/files/live';
import { useStartedOffline } from '../features/offline/offline-start';
import { usePageTitle } from '../lib/hooks';
import { t } from '../lib/i18n';
import { CONSOLE_PATHS, routes, useLocation } from '../lib/router';
import { Button, EmptyState, ErrorState, LinkButton, Skeleton } from '../ui';
import {
  AccountPage,
  ActivityPage,
  HomePage,
  NewSpaceDialog,
  OfflinePage,
  PhotosPage,
  RewindPage,
  SearchPage,
  SharedByMePage,
  ShareTargetPage,
  StoragePage,
  TrashPage,
} from './lazy';
import { SwitchAccount } from './sign-out';

export function LoadingPage() {
  return (
    <div className="page">
      <Skeleton rows={8} />
    </div>
  );
}

function NotFound({ title, children }: { title: string; children: string }) {
  usePageTitle(title);
  // The desktop client names the account that has the file.
  const wanted = useLocation().searchParams.get('account');
  const user = useUser()?.name ?? '';
  if (wanted !== null && wanted !== user) {
    return (
      <EmptyState icon={Compass} title={title} actions={<SwitchAccount />}>
        {t('It belongs to the account {wanted}, and this browser is signed in as {user}.', { wanted, user })}
      </EmptyState>
    );
  }
  return (
    <EmptyState
      icon={Compass}
      title={title}
      actions={<LinkButton href={routes.home}>{t('Go to your files')}</LinkButton>}
    >
      {children}
    </EmptyState>
  );
}

function FirstSpace({ spaces }: { spaces: Space[] }) {
  const [creating, setCreating] = useState(false);
  const isGuest = useUser()?.guest !== undefined;
  const first = spaces.find((space) => !space.shared) ?? spaces[0];
  usePageTitle(t('Files'));
  if (first) return <Redirect to={routes.files(first)} replace />;
  if (isGuest) {
    return (
      <EmptyState icon={FolderInput} title={t('Nothing is shared with you')}>
        {t('Files and folders that other people share with you appear here.')}
      </EmptyState>
    );
  }
  const create = (
    <Button variant="primary" icon={Plus} onPress={() => setCreating(true)}>
      {t('Create a space')}
    </Button>
  );
  return (
    <>
      <EmptyState icon={HardDrive} title={t('Create your first space')} actions={create}>
        {t('A space is a top-level folder. You can sync it to your computers and share what is in it.')}
      </EmptyState>
      <Suspense>{creating && <NewSpaceDialog onClose={() => setCreating(false)} />}</Suspense>
    </>
  );
}

function WithSpaces({ children }: { children: (spaces: Space[]) => ReactNode }) {
  const spaces = useQuery(spacesQuery);
  if (spaces.isPending) return <LoadingPage />;
  if (!spaces.data) {
    const offline = <LinkButton href={routes.offline}>{t('Offline files')}</LinkButton>;
    return <ErrorState error={spaces.error} onRetry={spaces.refetch} actions={offline} />;
  }
  return children(spaces.data);
}

/** The root leads to the first space, which needs no request but the list of spaces. */
function StartPage() {
  return <WithSpaces>{(spaces) => <FirstSpace spaces={spaces} />}</WithSpaces>;
}

/** The console's overview has the checklist for a new server. */
function AfterSetup() {
  return useUser()?.role ? <Redirect to={routes.console} replace /> : <StartPage />;
}

function LiveUpdates({ space }: { space: Space }) {
  useSpaceEvents(space);
  return null;
}

function FolderPage({ space }: { space: Space }) {
  const path = useLocation().searchParams.get('path') ?? '';
  return <FilesPage key={path} space={space} path={path} />;
}

/** An address that names none of the user's spaces. Its id can still lead to a share. */
function UnknownSpace() {
  const { isResolving, error, retry } = useAddress(null);
  if (isResolving) return <LoadingPage />;
  if (!error) return <SpaceNotFound />;
  if (!isUnknownId(error)) return <ErrorState error={error} onRetry={retry} />;
  return (
    <NotFound title={t('File or folder not found')}>
      {t('It was deleted, or you have no access to it. Ask its owner to share it with you.')}
    </NotFound>
  );
}

function SpaceNotFound() {
  return (
    <NotFound title={t('Space not found')}>
      {t('It was removed, or it is no longer shared with you.')}
    </NotFound>
  );
}

interface SpacePageProps {
  space: Space | undefined;
  page: ComponentType<{ space: Space }>;
  /** Whether to follow the space's changes for the page. */
  live?: boolean;
}

function SpacePage({ space, page: Page, live }: SpacePageProps) {
  return (
    <WithSpaces>
      {() =>
        space ? (
          <>
            {live && <LiveUpdates space={space} />}
            <Page key={space.id} space={space} />
          </>
        ) : (
          <UnknownSpace />
        )
      }
    </WithSpaces>
  );
}

/** The pages of a signed-in user, outside the console. */
export function Routes({ space }: { space?: Space }) {
  const startedOffline = useStartedOffline();
  return (
    <Switch>
      <Route path={routes.shareTarget} component={ShareTargetPage} />
      {startedOffline && <Route component={OfflinePage} />}
      <Route path={routes.home} component={StartPage} />
      <Route path={routes.setup} component={AfterSetup} />
      <Route path={routes.forgotPassword} component={StartPage} />
      <Route path={routes.homePage} component={HomePage} />
      <Route path={routes.filesPath}>
        <SpacePage space={space} page={FolderPage} />
      </Route>
      <Route path={routes.searchPath}>
        {space && <LiveUpdates space={space} />}
        <SearchPage />
      </Route>
      <Route path={routes.photosPath}>
        <SpacePage space={space} page={PhotosPage} live />
      </Route>
      <Route path={routes.trashPath}>
        <SpacePage space={space} page={TrashPage} live />
      </Route>
      <Route path={routes.activityPath}>
        <SpacePage space={space} page={ActivityPage} live />
      </Route>
      <Route path={routes.rewindPath}>
        <RewindPage space={space} />
      </Route>
      <Route path={routes.sharingPath}>
        <SpacePage space={space} page={SharedByMePage} live />
      </Route>
      <Route path={routes.storagePath}>
        <SpacePage space={space} page={StoragePage} live />
      </Route>
      <Route path={routes.account} component={AccountPage} />
      <Route path={routes.offline} component={OfflinePage} />
      <Route path={routes.people}>
        <Redirect to={routes.users} replace />
      </Route>
      <Route path={CONSOLE_PATHS}>
        <NotFound title={t('For administrators only')}>
          {t('Ask an administrator if you need the console.')}
        </NotFound>
      </Route>
      <Route>
        <NotFound title={t('Page not found')}>{t('There is no page at this address.')}</NotFound>
      </Route>
    </Switch>
  );
}
