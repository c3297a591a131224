import { useInfiniteQuery, useMutation, useQuery } from '@tanstack/react-query';
import {
  AtSign,
  Bell,
  ChartPie,
  Check,
  CheckCheck,
  FilePlus,
  MessageSquare,
  Settings,
  ShieldAlert,
  Upload,
  UserPlus,
  X,
} from 'lucide-react';
import { Link } from 'react-aria-components';
import { groupOf, isTeamSpace, spacesQuery } from '../../api';
import { formatWhen } from '../../lib/format';
import { t } from '../../lib/i18n';
import { navigate, routes } from '../../lib/router';
import {
  Button,
  displayName,
  EmptyState,
  ErrorNotice,
  ErrorState,
  IconButton,
  Skeleton,
  toastError,
} from '../../ui';
import { describe, destination, type Notification } from './describe';
import { markRead, notificationsQuery } from './queries';

const ICONS = {
  shared: UserPlus,
  mentioned: AtSign,
  commented: MessageSquare,
  uploaded: Upload,
  new_files: FilePlus,
  quota: ChartPie,
  unusual_changes: ShieldAlert,
};

export function NotificationList({ onClose }: { onClose: () => void }) {
  const query = useInfiniteQuery(notificationsQuery);
  const items = query.data?.pages.flatMap((page) => page.notifications);
  const markAll = useMutation({ mutationFn: () => markRead(), onError: toastError });
  function openSettings() {
    onClose();
    navigate(routes.accountTab('notifications'));
  }
  return (
    <>
      <div className="notifications-header">
        <h2 className="grow truncate">{t('Notifications')}</h2>
        {!!items?.length && (
          <IconButton
            label={t('Mark all as read')}
            icon={CheckCheck}
            isPending={markAll.isPending}
            onPress={() => markAll.mutate()}
          />
        )}
        <IconButton label={t('Notification settings')} icon={Settings} onPress={openSettings} />
        <IconButton label={t('Close')} icon={X} onPress={onClose} />
      </div>
      <div className="notifications-body">
        {!items &&
          (query.error ? <ErrorState error={query.error} onRetry={query.refetch} /> : <Skeleton rows={3} />)}
        {items?.length === 0 && (
          <EmptyState icon={Bell} title={t('No notifications')}>
            {t('New shares, mentions, comments and uploads through your links appear here.')}
          </EmptyState>
        )}
        {!!items?.length && (
          <ul className="list">
            {items.map((item) => (
              <Row key={item.id} item={item} onOpen={onClose} />
            ))}
          </ul>
        )}
        {query.isFetchNextPageError && <ErrorNotice error={query.error} />}
        {query.hasNextPage && (
          <Button
            variant="ghost"
            isPending={query.isFetchingNextPage}
            onPress={() => void query.fetchNextPage()}
          >
            {t('Show older notifications')}
          </Button>
        )}
      </div>
    </>
  );
}

function Row({ item, onOpen }: { item: Notification; onOpen: () => void }) {
  const spaces = useQuery({ ...spacesQuery, enabled: item.team !== undefined }).data;
  const teamSpace = spaces?.find((space) => isTeamSpace(space) && groupOf(space.owner) === item.team);
  const Icon = ICONS[item.kind];
  const isAlert = item.kind === 'unusual_changes';
  function open() {
    // If this fails, the notification stays unread, and its target still opens.
    if (!item.read) markRead([item.id]).catch(() => undefined);
    onOpen();
  }
  return (
    <li className="notification" data-unread={!item.read || undefined}>
      <Link className="notification-link grow" href={destination(item, teamSpace?.id)} onPress={open}>
        <span className={`avatar ${isAlert || item.kind === 'quota' ? 'tone-warning' : 'tone-accent'}`}>
          <Icon size={16} aria-hidden />
        </span>
        <span className="grow notification-text">
          {!item.read && <span className="visually-hidden">{t('Unread:')}</span>}
          <span className="notification-title">{describe(item)}</span>
          {item.excerpt && (
            <span className="notification-excerpt muted">
              {displayName(item.excerpt.replace(/\s+/g, ' '))}
            </span>
          )}
          {isAlert && (
            <span className="notification-action">{t('Sign this device out and undo its changes')}</span>
          )}
          <span className="small muted">{formatWhen(item.at_ms)}</span>
        </span>
      </Link>
      {!item.read && (
        <IconButton
          label={t('Mark as read')}
          icon={Check}
          onPress={() => void markRead([item.id]).catch(toastError)}
        />
      )}
    </li>
  );
}
