import { useInfiniteQuery } from '@tanstack/react-query';
import {
  Activity,
  FilePen,
  FolderInput,
  FolderMinus,
  FolderPlus,
  RotateCcw,
  Trash2,
  type LucideIcon,
} from 'lucide-react';
import { useState } from 'react';
import { Link } from 'react-aria-components';
import { api, spaceName, unwrap, type Space } from '../../api';
import { formatDate, formatTime } from '../../lib/format';
import { t } from '../../lib/i18n';
import { baseName, parentPath } from '../../lib/paths';
import { routes } from '../../lib/router';
import { Button, EmptyState, ErrorState, Name, Page, Skeleton } from '../../ui';
import { describeChange, type Change } from './activity';
import { useMorePages } from './paging';
import './history.css';

const ROWS_PER_PAGE = 50;

const ICONS: Record<Change['kind'], LucideIcon> = {
  saved: FilePen,
  deleted: Trash2,
  moved: FolderInput,
  folder_created: FolderPlus,
  folder_removed: FolderMinus,
};

/** A change without a time joins the day of the change above it. */
function byDay(changes: Change[]) {
  const days: { title: string; changes: Change[] }[] = [];
  for (const change of changes) {
    const last = days.at(-1);
    const title = change.at_ms === undefined ? (last?.title ?? t('Latest')) : formatDate(change.at_ms);
    if (last?.title === title) last.changes.push(change);
    else days.push({ title, changes: [change] });
  }
  return days;
}

export function ActivityPage({ space }: { space: Space }) {
  return (
    <Page
      title={t('Activity')}
      description={t('Changes in {name}, newest first.', { name: spaceName(space) })}
    >
      <ActivityList space={space} />
    </Page>
  );
}

/** The changes of the file or folder at `path`, or of the whole space. */
export function ActivityList({ space, path }: { space: Space; path?: string }) {
  const activity = useInfiniteQuery({
    queryKey: ['activity', space.id, path ?? ''],
    initialPageParam: undefined as string | undefined,
    queryFn: ({ pageParam: before }) =>
      unwrap(api.GET('/api/v1/activity', { params: { query: { space: space.id, path, before } } })),
    getNextPageParam: (page) => page.next,
  });
  const [limit, setLimit] = useState(ROWS_PER_PAGE);
  const changes = activity.data?.pages.flatMap((page) => page.items) ?? [];
  useMorePages(activity, changes.length < limit);
  const loading = activity.isPending || (activity.hasNextPage && changes.length < limit);

  return (
    <>
      {byDay(changes.slice(0, limit)).map((day) => (
        <section key={day.changes[0]?.id}>
          <h2 className="history-day">{day.title}</h2>
          <ul className="list">
            {day.changes.map((change) => (
              <ChangeRow key={change.id} space={space} change={change} />
            ))}
          </ul>
        </section>
      ))}
      {activity.error ? (
        <ErrorState error={activity.error} onRetry={activity.refetch} />
      ) : (
        loading && <Skeleton />
      )}
      {!loading && (activity.hasNextPage || changes.length > limit) && (
        <Button onPress={() => setLimit(limit + ROWS_PER_PAGE)}>{t('Show more')}</Button>
      )}
      {activity.isSuccess && !loading && changes.length === 0 && (
        <EmptyState icon={Activity} title={t('No activity yet')}>
          {t('Files that are saved, moved, deleted or restored appear here.')}
        </EmptyState>
      )}
    </>
  );
}

function ChangeRow({ space, change }: { space: Space; change: Change }) {
  const { kind, path, at_ms, entry_id: id } = change;
  const Icon = change.restored ? RotateCcw : ICONS[kind];
  const folder = parentPath(path);
  const name = <Name>{baseName(path) || spaceName(space)}</Name>;
  const gone = kind === 'deleted' || kind === 'folder_removed';
  const href =
    kind === 'folder_created'
      ? routes.files(space, path, undefined, id)
      : routes.files(space, folder, kind === 'saved' ? baseName(path) : undefined, id);
  return (
    <li className="list-row">
      <Icon className="muted" size={20} aria-hidden />
      <div className="grow">
        {gone ? (
          name
        ) : (
          <Link className="history-link" href={href}>
            {name}
          </Link>
        )}
        <p className="muted small history-detail">{describeChange(change, spaceName(space))}</p>
      </div>
      {at_ms !== undefined && <span className="muted small">{formatTime(at_ms)}</span>}
    </li>
  );
}
