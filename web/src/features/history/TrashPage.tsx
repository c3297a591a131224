import { useInfiniteQuery, useMutation } from '@tanstack/react-query';
import { Trash2 } from 'lucide-react';
import { useState } from 'react';
import { Button as AriaButton } from 'react-aria-components';
import { api, ApiError, canWrite, isTeamSpace, spaceName, unwrap, type Schemas, type Space } from '../../api';
import { formatBytes, formatCount, formatWhen } from '../../lib/format';
import { baseName, parentPath } from '../../lib/paths';
import {
  Button,
  ConfirmDialog,
  displayName,
  EmptyState,
  ErrorState,
  FileIcon,
  IconButton,
  Name,
  Notice,
  Page,
  Skeleton,
  toast,
  toastError,
} from '../../ui';
import { describeAuthor } from './author';
import { DeletedFiles, reloadTrash } from './DeletedFiles';
import { useMorePages } from './paging';
import './history.css';

type Item = Schemas['DeletedItem'];

const ITEMS_PER_LOAD = 10_000;
const ROWS_PER_PAGE = 100;

const quoted = (path: string) => `“${displayName(baseName(path))}”`;

export function TrashPage({ space }: { space: Space }) {
  const trash = useInfiniteQuery({
    queryKey: ['trash', space.id, 'items'],
    initialPageParam: undefined as string | undefined,
    queryFn: ({ pageParam: after }) =>
      unwrap(api.GET('/api/v1/trash/items', { params: { query: { space: space.id, after } } })),
    getNextPageParam: (page) => page.next,
  });
  const [itemLimit, setItemLimit] = useState(ITEMS_PER_LOAD);
  const [rowLimit, setRowLimit] = useState(ROWS_PER_PAGE);
  const [opened, setOpened] = useState<string>();
  const [purging, setPurging] = useState<Item | 'all'>();
  const items = (trash.data?.pages ?? [])
    .flatMap((page) => page.items)
    .sort((a, b) => b.deleted_ms - a.deleted_ms);
  useMorePages(trash, items.length < itemLimit);

  const first = trash.data?.pages[0];
  // Until all hosts are upgraded, the server lists the trash only file by file.
  const isByFile =
    !first &&
    trash.errorUpdateCount > 0 &&
    (!trash.error || (trash.error instanceof ApiError && trash.error.status === 503));
  const mayPurge = first?.may_purge ?? false;
  const mayEmpty = isByFile ? space.role === 'owner' : mayPurge && items.length > 0 && opened === undefined;

  function content() {
    if (isByFile) return <DeletedFiles space={space} root="" />;
    if (opened !== undefined)
      return <DeletedFiles space={space} root={opened} onLeave={() => setOpened(undefined)} />;
    return (
      <>
        {first?.purge_reserved && !mayPurge && (
          <Notice>Only administrators can delete permanently in this space.</Notice>
        )}
        {items.length > 0 && (
          <ul className="list" aria-label="Deleted files">
            {items.slice(0, rowLimit).map((item) => (
              <ItemRow
                key={`${item.id}:${item.location}`}
                space={space}
                item={item}
                onOpen={() => setOpened(item.path)}
                onPurge={mayPurge ? () => setPurging(item) : undefined}
              />
            ))}
          </ul>
        )}
        {items.length > rowLimit && (
          <Button onPress={() => setRowLimit(rowLimit + ROWS_PER_PAGE)}>Show more</Button>
        )}
        {trash.error && <ErrorState error={trash.error} onRetry={trash.refetch} />}
        {!trash.error && (trash.isPending || (trash.hasNextPage && items.length < itemLimit)) && <Skeleton />}
        {trash.hasNextPage && items.length >= itemLimit && (
          <>
            <Notice>This list covers the first {formatCount(items.length, 'item')} in the trash.</Notice>
            <Button onPress={() => setItemLimit(items.length + ITEMS_PER_LOAD)}>Load more items</Button>
          </>
        )}
        {trash.isSuccess && !trash.hasNextPage && items.length === 0 && (
          <EmptyState icon={Trash2} title="The trash is empty">
            Deleted files and folders appear here, and you can restore them.
          </EmptyState>
        )}
      </>
    );
  }

  return (
    <Page
      title="Trash"
      description={`Deleted files and folders in ${displayName(spaceName(space))}. They use storage until they are deleted permanently.`}
      actions={
        mayEmpty && (
          <Button icon={Trash2} onPress={() => setPurging('all')}>
            Empty trash
          </Button>
        )
      }
    >
      {content()}
      {purging && (
        <PurgeDialog
          space={space}
          item={purging === 'all' ? undefined : purging}
          onClose={() => setPurging(undefined)}
        />
      )}
    </Page>
  );
}

/** Asks before it purges one item or, without one, the whole trash. */
function PurgeDialog({ space, item, onClose }: { space: Space; item?: Item; onClose: () => void }) {
  async function purge() {
    const { kept } = await unwrap(
      item
        ? api.POST('/api/v1/trash/purge', { body: { space: space.id, id: item.id, location: item.location } })
        : api.POST('/api/v1/trash/empty', { body: { space: space.id } }),
    );
    await reloadTrash(space);
    if (kept > 0) toast(`${formatCount(kept, 'version')} could not be removed.`, { isError: true });
    else toast(item ? `Deleted ${quoted(item.path)} permanently` : 'The trash is empty.');
  }
  return (
    <ConfirmDialog
      title={item ? `Delete ${quoted(item.path)} permanently?` : 'Empty the trash?'}
      confirmLabel="Delete permanently"
      danger
      onClose={onClose}
      onConfirm={purge}
    >
      This removes {item ? 'it' : `everything in the trash of ${displayName(spaceName(space))}`}, with all
      versions, shares and links.{' '}
      {isTeamSpace(space) &&
        (item
          ? 'This is a team space, so your colleagues lose it too. '
          : 'This is a team space, so what your colleagues deleted is removed too. ')}
      It cannot be undone.
    </ConfirmDialog>
  );
}

interface ItemRowProps {
  space: Space;
  item: Item;
  onOpen: () => void;
  onPurge?: () => void;
}

function ItemRow({ space, item, onOpen, onPurge }: ItemRowProps) {
  const { id, location, path, kind, files } = item;
  const restore = useMutation({
    mutationFn: () => unwrap(api.POST('/api/v1/trash/restore', { body: { space: space.id, id, location } })),
    onSuccess: async (restored) => {
      await reloadTrash(space);
      toast(`Restored ${quoted(path)}${restored.path === path ? '' : ` as ${quoted(restored.path)}`}`);
    },
    onError: toastError,
  });
  const [name, folder, author] = [baseName(path), parentPath(path), describeAuthor(item)];
  const details = [
    kind === 'folder' && formatCount(files, 'file'),
    formatBytes(item.bytes),
    folder && `In ${displayName(folder)}`,
    author && `Deleted by ${author}`,
    formatWhen(item.deleted_ms),
  ];
  const label = (
    <>
      <FileIcon name={name} kind={kind} />
      <span className="grow">
        <Name>{name}</Name>
        <span className="muted small history-detail">{details.filter(Boolean).join(' · ')}</span>
      </span>
    </>
  );
  return (
    <li className="list-row">
      {kind === 'folder' && files > 0 ? (
        <AriaButton className="history-folder grow" onPress={onOpen}>
          {label}
        </AriaButton>
      ) : (
        label
      )}
      {canWrite(space) && (
        <Button
          aria-label={`Restore ${displayName(name)}`}
          isPending={restore.isPending}
          onPress={() => restore.mutate()}
        >
          Restore
        </Button>
      )}
      {onPurge && (
        <IconButton label={`Delete ${displayName(name)} permanently`} icon={Trash2} onPress={onPurge} />
      )}
    </li>
  );
}
