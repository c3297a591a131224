import { useQuery } from '@tanstack/react-query';
import { Menu as MenuIcon } from 'lucide-react';
import { Suspense, useMemo, useState } from 'react';
import { Dialog, Modal, ModalOverlay } from 'react-aria-components';
import { spacesQuery, type Profile } from '../api';
import { useAccessQuestion } from '../features/files/access-change';
import { NotificationBell } from '../features/notifications/NotificationBell';
import { SearchBox } from '../features/search/SearchBox';
import { UploadPanel } from '../features/uploads';
import { useBack } from '../lib/back';
import { useIsPhone } from '../lib/hooks';
import { t } from '../lib/i18n';
import { isConsolePath, useLocation } from '../lib/router';
import { IconButton } from '../ui';
import { AccountMenu } from './AccountMenu';
import { ErrorBoundary } from './ErrorBoundary';
import { AccessChangeDialog, Console, ConsoleSidebar, HealthLink } from './lazy';
import { LoadingPage, Routes } from './Routes';
import { Sidebar } from './Sidebar';

export function Shell({ user }: { user: Profile }) {
  const url = useLocation();
  const isPhone = useIsPhone();
  const question = useAccessQuestion();
  const inConsole = Boolean(user.role) && isConsolePath(url.pathname);
  const space = useQuery({ ...spacesQuery, enabled: !inConsole }).data?.find(
    ({ id }) => id === url.searchParams.get('space'),
  );
  // The drawer belongs to the address at which it was opened, so any navigation closes it. A page adds its id later.
  const href = url.href.replace(/&id=\d+$/, '');
  const address = useMemo(() => new URL(href), [href]);
  const [drawerAt, setDrawerAt] = useState<URL>();
  const closeDrawer = () => setDrawerAt(undefined);
  useBack(closeDrawer, isPhone && drawerAt === address);
  const sidebar = (onClose?: () => void) =>
    inConsole ? (
      <Suspense>
        <ConsoleSidebar onClose={onClose} />
      </Suspense>
    ) : (
      <Sidebar user={user} current={space} onClose={onClose} />
    );

  return (
    <div className="shell">
      <button
        className="skip-link button button-primary"
        onClick={() => document.querySelector('main')?.focus()}
      >
        {t('Skip to content')}
      </button>
      {isPhone ? (
        <ModalOverlay
          className="scrim"
          isDismissable
          isOpen={drawerAt === address}
          onOpenChange={closeDrawer}
        >
          <Modal className="drawer">
            <Dialog aria-label={t('Navigation')} className="dialog">
              {sidebar(closeDrawer)}
            </Dialog>
          </Modal>
        </ModalOverlay>
      ) : (
        sidebar()
      )}
      <div className="shell-main">
        <header className="topbar">
          {isPhone && (
            <IconButton label={t('Open navigation')} icon={MenuIcon} onPress={() => setDrawerAt(address)} />
          )}
          <div className="grow row">{!inConsole && <SearchBox space={space} />}</div>
          {inConsole && (
            <ErrorBoundary fallback={null}>
              <Suspense>
                <HealthLink />
              </Suspense>
            </ErrorBoundary>
          )}
          <NotificationBell />
          <AccountMenu user={user} />
        </header>
        <main className="shell-content" tabIndex={-1}>
          <ErrorBoundary resetKey={url.href}>
            <Suspense fallback={<LoadingPage />}>
              {inConsole ? <Console /> : <Routes space={space} />}
            </Suspense>
          </ErrorBoundary>
        </main>
        <UploadPanel />
      </div>
      <Suspense>{question && <AccessChangeDialog {...question} />}</Suspense>
    </div>
  );
}
