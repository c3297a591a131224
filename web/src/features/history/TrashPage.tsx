import { useInfiniteQuery, useMutation } from '@tanstack/react-query';
import { ArrowLeft, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { Button as AriaButton } from 'react-aria-components';
import { api, canWrite, queryClient, spaceChanged, unwrap, type Schemas, type Space } from '../../api';
import { formatCount, formatWhen } from '../../lib/format';
import { joinPath, parentPath } from '../../lib/paths';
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
import { useMorePages } from './paging';
import './history.css';

const FILES_PER_LOAD = 10_000;
const ROWS_PER_PAGE = 100;

/** A deleted file, or a folder that stands for the deleted files below it. */
interface Row {
  name: string;
  isFolder: boolean;
  files: number;
  deletedMs: number;
}

function rowsIn(folder: string, items: Schemas['TrashItem'][]): Row[] {
  const prefix = folder && `${folder}/`;
  const rows = new Map<string, Row>();
  for (const { path, deleted_ms } of items.filter((item) => item.path.startsWith(prefix))) {
    const [name = '', below] = path.slice(prefix.length).split('/');
    const isFolder = below !== undefined;
    const key = isFolder ? `${name}/` : name;
    const row = rows.get(key) ?? { name, isFolder, files: 0, deletedMs: 0 };
    rows.set(key, { ...row, files: row.files + 1, deletedMs: Math.max(row.deletedMs, deleted_ms) });
  }
  return [...rows.values()].sort((a, b) => b.deletedMs - a.deletedMs);
}

async function reload(space: Space) {
  spaceChanged(space);
  await queryClient.invalidateQueries({ queryKey: ['trash', space.id] });
}

export function TrashPage({ space }: { space: Space }) {
  return <Trash key={space.id} space={space} />;
}

function Trash({ space }: { space: Space }) {
  const trash = useInfiniteQuery({
    queryKey: ['trash', space.id],
    initialPageParam: undefined as string | undefined,
    queryFn: ({ pageParam: after }) =>
      unwrap(api.GET('/api/v1/trash', { params: { query: { space: space.id, after } } })),
    getNextPageParam: (page) => page.next,
  });
  const [fileLimit, setFileLimit] = useState(FILES_PER_LOAD);
  const [rowLimit, setRowLimit] = useState(ROWS_PER_PAGE);
  const [opened, setOpened] = useState('');
  const [emptying, setEmptying] = useState(false);
  const items = trash.data?.pages.flatMap((page) => page.items) ?? [];
  useMorePages(trash, items.length < fileLimit);

  // Restoring a folder's last file leads back to the top.
  const folder = items.some(({ path }) => path.startsWith(`${opened}/`)) ? opened : '';
  const rows = rowsIn(folder, items);

  async function empty() {
    const { removed, kept } = await unwrap(api.POST('/api/v1/trash/empty', { body: { space: space.id } }));
    await reload(space);
    toast(
      kept > 0
        ? `Removed ${formatCount(removed, 'item')}. ${formatCount(kept, 'item')} could not be removed.`
        : 'The trash is empty.',
    );
  }

  return (
    <Page
      title="Trash"
      description={`Deleted files in ${space.name}. They use storage until the trash is emptied.`}
      actions={
        space.role === 'owner' &&
        items.length > 0 && (
          <Button icon={Trash2} onPress={() => setEmptying(true)}>
            Empty trash
          </Button>
        )
      }
    >
      {folder && (
        <div className="row">
          <IconButton label="Parent folder" icon={ArrowLeft} onPress={() => setOpened(parentPath(folder))} />
          <Name>{folder}</Name>
        </div>
      )}
      {rows.length > 0 && (
        <ul className="list" aria-label="Deleted files">
          {rows.slice(0, rowLimit).map((row) => {
            const path = joinPath(folder, row.name);
            return (
              <TrashRow
                key={row.isFolder ? `${path}/` : path}
                space={space}
                path={path}
                row={row}
                onOpen={() => setOpened(path)}
              />
            );
          })}
        </ul>
      )}
      {rows.length > rowLimit && (
        <Button onPress={() => setRowLimit(rowLimit + ROWS_PER_PAGE)}>Show more</Button>
      )}
      {trash.error && <ErrorState error={trash.error} onRetry={trash.refetch} />}
      {!trash.error && (trash.isPending || (trash.hasNextPage && items.length < fileLimit)) && <Skeleton />}
      {trash.hasNextPage && items.length >= fileLimit && (
        <>
          <Notice>This list covers the first {formatCount(items.length, 'file')} in the trash.</Notice>
          <Button onPress={() => setFileLimit(items.length + FILES_PER_LOAD)}>Load more files</Button>
        </>
      )}
      {trash.isSuccess && !trash.hasNextPage && items.length === 0 && (
        <EmptyState icon={Trash2} title="The trash is empty">
          Deleted files appear here, and you can restore them.
        </EmptyState>
      )}
      {emptying && (
        <ConfirmDialog
          title="Empty the trash?"
          confirmLabel="Delete permanently"
          danger
          onClose={() => setEmptying(false)}
          onConfirm={empty}
        >
          This removes every deleted file in {space.name}, with all its versions. It cannot be undone.
        </ConfirmDialog>
      )}
    </Page>
  );
}

function TrashRow({
  space,
  path,
  row,
  onOpen,
}: {
  space: Space;
  path: string;
  row: Row;
  onOpen: () => void;
}) {
  const restore = useMutation({
    mutationFn: () =>
      unwrap(api.POST('/api/v1/files/undelete', { body: { space: space.id, paths: [path] } })),
    onSuccess: async ({ files }) => {
      await reload(space);
      toast(`Restored ${formatCount(files, 'file')}.`);
    },
    onError: toastError,
  });
  const label = (
    <>
      <FileIcon name={row.name} kind={row.isFolder ? 'folder' : 'file'} />
      <span className="grow">
        <Name>{row.name}</Name>
        <span className="muted small">
          {row.isFolder && `${formatCount(row.files, 'file')} · `}
          {formatWhen(row.deletedMs)}
        </span>
      </span>
    </>
  );
  return (
    <li className="list-row">
      {row.isFolder ? (
        <AriaButton className="history-folder grow" onPress={onOpen}>
          {label}
        </AriaButton>
      ) : (
        label
      )}
      {canWrite(space) && (
        <Button
          aria-label={`Restore ${displayName(row.name)}`}
          isPending={restore.isPending}
          onPress={() => restore.mutate()}
        >
          Restore
        </Button>
      )}
    </li>
  );
}
