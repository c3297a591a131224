import { useInfiniteQuery, useMutation } from '@tanstack/react-query';
import { Trash2 } from 'lucide-react';
import { useState } from 'react';
import { api, ApiError, isTeamSpace, spaceName, unwrap, type Schemas, type Space } from '../../api';
import { formatBytes, formatWhen } from '../../lib/format';
import { t } from '../../lib/i18n';
import { baseName, parentPath } from '../../lib/paths';
import {
  Button,
  ConfirmDialog,
  displayName,
  EmptyState,
  IconButton,
  Notice,
  Page,
  toast,
  toastError,
} from '../../ui';
import { describeAuthor } from './author';
import { DeletedFiles, reloadTrash } from './DeletedFiles';
import { TrashList, TrashRow, useTrashPaging } from './TrashList';
import './history.css';

type Item = Schemas['DeletedItem'];

const nameOf = (path: string) => displayName(baseName(path));

export function TrashPage({ space }: { space: Space }) {
  const trash = useInfiniteQuery({
    queryKey: ['trash', space.id, 'items'],
    initialPageParam: undefined as string | undefined,
    queryFn: ({ pageParam: after }) =>
      unwrap(api.GET('/api/v1/trash/items', { params: { query: { space: space.id, after } } })),
    getNextPageParam: (page) => page.next,
  });
  const [opened, setOpened] = useState<string>();
  const [purging, setPurging] = useState<Item | 'all'>();
  const items = (trash.data?.pages ?? [])
    .flatMap((page) => page.items)
    .sort((a, b) => b.deleted_ms - a.deleted_ms);
  const paging = useTrashPaging(trash, items.length);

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
          <Notice>{t('Only administrators can delete permanently in this space.')}</Notice>
        )}
        <TrashList
          paging={paging}
          noun="item"
          rows={items}
          renderRow={(item) => (
            <ItemRow
              key={`${item.id}:${item.location}`}
              space={space}
              item={item}
              onOpen={() => setOpened(item.path)}
              onPurge={mayPurge ? () => setPurging(item) : undefined}
            />
          )}
          empty={
            <EmptyState icon={Trash2} title={t('The trash is empty')}>
              {t('Deleted files and folders appear here, and you can restore them.')}
            </EmptyState>
          }
        />
      </>
    );
  }

  return (
    <Page
      title={t('Trash')}
      description={t(
        'Deleted files and folders in {name}. They use storage until they are deleted permanently.',
        { name: displayName(spaceName(space)) },
      )}
      actions={
        mayEmpty && (
          <Button icon={Trash2} onPress={() => setPurging('all')}>
            {t('Empty trash')}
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
    if (kept > 0)
      toast(t('{count, plural, one {# version} other {# versions}} could not be removed.', { count: kept }), {
        isError: true,
      });
    else
      toast(item ? t('Deleted “{name}” permanently', { name: nameOf(item.path) }) : t('The trash is empty.'));
  }
  return (
    <ConfirmDialog
      title={item ? t('Delete “{name}” permanently?', { name: nameOf(item.path) }) : t('Empty the trash?')}
      confirmLabel={t('Delete permanently')}
      danger
      onClose={onClose}
      onConfirm={purge}
    >
      {item
        ? t('This removes it, with all versions, shares and links.')
        : t('This removes everything in the trash of {name}, with all versions, shares and links.', {
            name: displayName(spaceName(space)),
          })}{' '}
      {isTeamSpace(space) &&
        (item
          ? t('This is a team space, so your colleagues lose it too.')
          : t('This is a team space, so what your colleagues deleted is removed too.'))}{' '}
      {t('It can be undone only within the space’s protection period, if it has one.')}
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
      const names = { name: nameOf(path), newName: nameOf(restored.path) };
      toast(
        restored.path === path ? t('Restored “{name}”', names) : t('Restored “{name}” as “{newName}”', names),
      );
    },
    onError: toastError,
  });
  const [name, folder, author] = [baseName(path), parentPath(path), describeAuthor(item)];
  const details = [
    kind === 'folder' && t('{count, plural, one {# file} other {# files}}', { count: files }),
    formatBytes(item.bytes),
    folder && t('In {folder}', { folder: displayName(folder) }),
    author && t('Deleted by {author}', { author }),
    formatWhen(item.deleted_ms),
  ];
  return (
    <TrashRow
      space={space}
      name={name}
      kind={kind}
      details={<span className="muted small history-detail">{details.filter(Boolean).join(' · ')}</span>}
      restore={restore}
      onOpen={kind === 'folder' && files > 0 ? onOpen : undefined}
    >
      {onPurge && (
        <IconButton
          label={t('Delete {name} permanently', { name: displayName(name) })}
          icon={Trash2}
          onPress={onPurge}
        />
      )}
    </TrashRow>
  );
}
