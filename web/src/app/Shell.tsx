import { useQuery } from '@tanstack/react-query';
import { Menu as MenuIcon } from 'lucide-react';
import { Suspense, useState } from 'react';
import { Dialog, Modal, ModalOverlay } from 'react-aria-components';
import { spacesQuery, type Profile } from '../api';
import { SearchBox } from '../features/search/SearchBox';
import { UploadPanel } from '../features/uploads';
import { useIsPhone } from '../lib/hooks';
import { useLocation } from '../lib/router';
import { IconButton, Logo } from '../ui';
import { AccountMenu } from './AccountMenu';
import { ErrorBoundary } from './ErrorBoundary';
import { LoadingPage, Routes } from './Routes';
import { Sidebar } from './Sidebar';

export function Shell({ user }: { user: Profile }) {
  const url = useLocation();
  const isPhone = useIsPhone();
  const space = useQuery(spacesQuery).data?.find(({ id }) => id === url.searchParams.get('space'));
  // The drawer belongs to the address at which it was opened, so any navigation closes it.
  const [drawerAt, setDrawerAt] = useState<URL>();
  const closeDrawer = () => setDrawerAt(undefined);

  return (
    <div className="shell">
      <button
        className="skip-link button button-primary"
        onClick={() => document.querySelector('main')?.focus()}
      >
        Skip to content
      </button>
      {isPhone ? (
        <ModalOverlay className="scrim" isDismissable isOpen={drawerAt === url} onOpenChange={closeDrawer}>
          <Modal className="drawer">
            <Dialog aria-label="Navigation" className="dialog">
              <Sidebar user={user} current={space} onClose={closeDrawer} />
            </Dialog>
          </Modal>
        </ModalOverlay>
      ) : (
        <Sidebar user={user} current={space} />
      )}
      <div className="shell-main">
        <header className="topbar">
          {isPhone && <IconButton label="Open navigation" icon={MenuIcon} onPress={() => setDrawerAt(url)} />}
          <div className="grow row">
            {space?.kind === 'folder' ? <SearchBox key={space.id} space={space} /> : isPhone && <Logo />}
          </div>
          <AccountMenu user={user} />
        </header>
        <main className="shell-content" tabIndex={-1}>
          <ErrorBoundary resetKey={url.href}>
            <Suspense fallback={<LoadingPage />}>
              <Routes user={user} space={space} />
            </Suspense>
          </ErrorBoundary>
        </main>
      </div>
      <UploadPanel />
    </div>
  );
}
