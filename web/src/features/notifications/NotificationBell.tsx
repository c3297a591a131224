import { useQuery } from '@tanstack/react-query';
import { Bell } from 'lucide-react';
import { Suspense, useEffect, useState } from 'react';
import { Dialog, DialogTrigger, Popover } from 'react-aria-components';
import { sessionQuery } from '../../api';
import { ErrorBoundary } from '../../app/ErrorBoundary';
import { NotificationList } from '../../app/lazy';
import { useBack } from '../../lib/back';
import { useIsPhone } from '../../lib/hooks';
import { t } from '../../lib/i18n';
import { Button, Skeleton } from '../../ui';
import { unreadQuery } from './queries';
import './notifications.css';

/** The badge has room for two digits. */
const BADGE_MAX = 99;

export function NotificationBell() {
  const isOutage = useQuery(sessionQuery).data?.outage;
  return isOutage ? null : <BellButton />;
}

function BellButton() {
  const isPhone = useIsPhone();
  const [isOpen, setIsOpen] = useState(false);
  const { data: unread = 0, refetch } = useQuery(unreadQuery);

  // The query client notices a tab that is shown again, but not a visible window that gets the focus.
  useEffect(() => {
    const refresh = () => void refetch({ cancelRefetch: false });
    window.addEventListener('focus', refresh);
    return () => window.removeEventListener('focus', refresh);
  }, [refetch]);

  function toggle(open: boolean) {
    setIsOpen(open);
    if (open) void refetch();
  }

  useBack(() => setIsOpen(false), isOpen);

  const label =
    unread > 0 ? t('Notifications, {count, number} unread', { count: unread }) : t('Notifications');
  return (
    <DialogTrigger isOpen={isOpen} onOpenChange={toggle}>
      <Button variant="ghost" icon={Bell} className="button-icon bell" aria-label={label}>
        {unread > 0 && (
          <span className="bell-count" aria-hidden>
            {unread > BADGE_MAX ? `${BADGE_MAX}+` : unread}
          </span>
        )}
      </Button>
      <Popover
        className="popover notifications"
        placement="bottom end"
        offset={4}
        containerPadding={isPhone ? 0 : 12}
      >
        <Dialog className="dialog" aria-label={t('Notifications')}>
          <ErrorBoundary>
            <Suspense fallback={<Skeleton rows={3} />}>
              <NotificationList onClose={() => setIsOpen(false)} />
            </Suspense>
          </ErrorBoundary>
        </Dialog>
      </Popover>
    </DialogTrigger>
  );
}
