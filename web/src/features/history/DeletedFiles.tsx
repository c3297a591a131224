import { useInfiniteQuery, useMutation } from '@tanstack/react-query';
import { ArrowLeft } from 'lucide-react';
import { useState } from 'react';
import { Button as AriaButton } from 'react-aria-components';
import { api, canWrite, queryClient, spaceChanged, unwrap, type Schemas, type Space } from '../../api';
import { formatCount, formatWhen } from '../../lib/format';
import { joinPath, parentPath } from '../../lib/paths';
import {
  Button,
  displayName,
  ErrorState,
  FileIcon,
  IconButton,
  Name,
  Notice,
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

export async function reloadTrash(space: Space) {
  spaceChanged(space);
  await queryClient.invalidateQueries({ queryKey: ['trash', space.id] });
}

interface DeletedFilesProps {
  space: Space;
  /** The deleted folder to show, or "" for the whole trash. */
  root: string;
  onLeave?: () => void;
}

/** The trash file by file, so that a part of a deleted folder can be restored. */
export function DeletedFiles({ space, root, onLeave }: DeletedFilesProps) {
  const trash = useInfiniteQuery({
    queryKey: ['trash', space.id, 'files'],
    initialPageParam: undefined as string | undefined,
    queryFn: ({ pageParam: after }) =>
      unwrap(api.GET('/api/v1/trash', { params: { query: { space: space.id, after } } })),
    getNextPageParam: (page) => page.next,
  });
  const [fileLimit, setFileLimit] = useState(FILES_PER_LOAD);
  const [rowLimit, setRowLimit] = useState(ROWS_PER_PAGE);
  const [opened, setOpened] = useState(root);
  const items = trash.data?.pages.flatMap((page) => page.items) ?? [];
  useMorePages(trash, items.length < fileLimit);

  // Restoring a folder's last file leads back to the top.
  const folder = items.some(({ path }) => path.startsWith(`${opened}/`)) ? opened : root;
  const rows = rowsIn(folder, items);

  const leave = folder === root ? onLeave : () => setOpened(parentPath(folder));

  return (
    <>
      {folder && (
        <div className="row">
          <IconButton label="Back" icon={ArrowLeft} onPress={leave} />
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
      {trash.isSuccess && !trash.hasNextPage && rows.length === 0 && (
        <p className="muted">There are no deleted files here.</p>
      )}
    </>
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
      await reloadTrash(space);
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
