import { useInfiniteQuery } from '@tanstack/react-query';
import {
  Activity,
  FilePen,
  FolderInput,
  FolderMinus,
  FolderPlus,
  Trash2,
  type LucideIcon,
} from 'lucide-react';
import { useState } from 'react';
import { Link } from 'react-aria-components';
import { api, unwrap, type Schemas, type Space } from '../../api';
import { formatDate, formatTime } from '../../lib/format';
import { baseName, parentPath } from '../../lib/paths';
import { routes } from '../../lib/router';
import { Button, displayName, EmptyState, ErrorState, Name, Page, Skeleton } from '../../ui';
import { describeAuthor } from './author';
import { useMorePages } from './paging';
import './history.css';

type Change = Schemas['Activity'];

const ROWS_PER_PAGE = 50;

const KINDS: Record<Change['kind'], [icon: LucideIcon, text: string]> = {
  saved: [FilePen, 'Saved'],
  deleted: [Trash2, 'Deleted'],
  moved: [FolderInput, 'Moved or renamed'],
  folder_created: [FolderPlus, 'Folder created'],
  folder_removed: [FolderMinus, 'Folder removed'],
};

/** A change without a time joins the day of the change above it. */
function byDay(changes: Change[]) {
  const days: { title: string; changes: Change[] }[] = [];
  for (const change of changes) {
    const last = days.at(-1);
    const title = change.at_ms === undefined ? (last?.title ?? 'Latest') : formatDate(change.at_ms);
    if (last?.title === title) last.changes.push(change);
    else days.push({ title, changes: [change] });
  }
  return days;
}

export function ActivityPage({ space }: { space: Space }) {
  const activity = useInfiniteQuery({
    queryKey: ['activity', space.id],
    initialPageParam: undefined as string | undefined,
    queryFn: ({ pageParam: before }) =>
      unwrap(api.GET('/api/v1/activity', { params: { query: { space: space.id, before } } })),
    getNextPageParam: (page) => page.next,
  });
  const [limit, setLimit] = useState(ROWS_PER_PAGE);
  const changes = activity.data?.pages.flatMap((page) => page.items) ?? [];
  useMorePages(activity, changes.length < limit);
  const loading = activity.isPending || (activity.hasNextPage && changes.length < limit);

  return (
    <Page title="Activity" description={`Changes in ${space.name}, newest first.`}>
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
        <Button onPress={() => setLimit(limit + ROWS_PER_PAGE)}>Show more</Button>
      )}
      {activity.isSuccess && !loading && changes.length === 0 && (
        <EmptyState icon={Activity} title="No activity yet">
          Files that are saved, moved or deleted appear here.
        </EmptyState>
      )}
    </Page>
  );
}

function ChangeRow({ space, change }: { space: Space; change: Change }) {
  const { kind, path, at_ms } = change;
  const [Icon, text] = KINDS[kind];
  const folder = parentPath(path);
  const name = <Name>{baseName(path) || space.name}</Name>;
  const gone = kind === 'deleted' || kind === 'folder_removed';
  const href =
    kind === 'folder_created'
      ? routes.files(space, path)
      : routes.files(space, folder, kind === 'saved' ? baseName(path) : undefined);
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
        <p className="muted small history-detail">
          {[folder ? `${text} in ${displayName(folder)}` : text, describeAuthor(change)]
            .filter(Boolean)
            .join(' · ')}
        </p>
      </div>
      {at_ms !== undefined && <span className="muted small">{formatTime(at_ms)}</span>}
    </li>
  );
}
