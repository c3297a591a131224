import { useInfiniteQuery, useMutation } from '@tanstack/react-query';
import { ArrowLeft } from 'lucide-react';
import { useState } from 'react';
import { api, queryClient, spaceChanged, unwrap, type Schemas, type Space } from '../../api';
import { formatWhen } from '../../lib/format';
import { t } from '../../lib/i18n';
import { joinPath, parentPath } from '../../lib/paths';
import { IconButton, Name, toast, toastError } from '../../ui';
import { TrashList, TrashRow, useTrashPaging } from './TrashList';
import './history.css';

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
  const [opened, setOpened] = useState(root);
  const items = trash.data?.pages.flatMap((page) => page.items) ?? [];
  const paging = useTrashPaging(trash, items.length);

  // Restoring a folder's last file leads back to the top.
  const folder = items.some(({ path }) => path.startsWith(`${opened}/`)) ? opened : root;
  const rows = rowsIn(folder, items);

  const leave = folder === root ? onLeave : () => setOpened(parentPath(folder));

  return (
    <>
      {folder && (
        <div className="row">
          <IconButton label={t('Back')} icon={ArrowLeft} onPress={leave} />
          <Name>{folder}</Name>
        </div>
      )}
      <TrashList
        paging={paging}
        noun="file"
        rows={rows}
        renderRow={(row) => {
          const path = joinPath(folder, row.name);
          return (
            <FileRow
              key={row.isFolder ? `${path}/` : path}
              space={space}
              path={path}
              row={row}
              onOpen={() => setOpened(path)}
            />
          );
        }}
        empty={<p className="muted">{t('There are no deleted files here.')}</p>}
      />
    </>
  );
}

function FileRow({ space, path, row, onOpen }: { space: Space; path: string; row: Row; onOpen: () => void }) {
  const restore = useMutation({
    mutationFn: () =>
      unwrap(api.POST('/api/v1/files/undelete', { body: { space: space.id, paths: [path] } })),
    onSuccess: async ({ files }) => {
      await reloadTrash(space);
      toast(t('Restored {count, plural, one {# file} other {# files}}.', { count: files }));
    },
    onError: toastError,
  });
  return (
    <TrashRow
      space={space}
      name={row.name}
      kind={row.isFolder ? 'folder' : 'file'}
      details={
        <span className="muted small">
          {row.isFolder && `${t('{count, plural, one {# file} other {# files}}', { count: row.files })} · `}
          {formatWhen(row.deletedMs)}
        </span>
      }
      restore={restore}
      onOpen={row.isFolder ? onOpen : undefined}
    />
  );
}
