// The files on this device. After a start without the server, it also stands in for every other page.
import { useQuery } from '@tanstack/react-query';
import { ArrowUp, CloudOff, RotateCw } from 'lucide-react';
import { useMemo, useState } from 'react';
import { canWrite, spaceName, spacesQuery, useUser } from '../../api';
import { goBack } from '../../lib/back';
import { formatBytes } from '../../lib/format';
import { t } from '../../lib/i18n';
import { baseName, joinPath, parentPath } from '../../lib/paths';
import { queryString } from '../../lib/query-string';
import { navigate, routes, useLocation } from '../../lib/router';
import { Button, displayName, EmptyState, ErrorState, LinkButton, Notice, Page, Skeleton } from '../../ui';
import { UploadMenu } from '../uploads';
import { bytesOf, filesOf, readable, type Kept } from './kept';
import { useStartedOffline } from './offline-start';
import { OfflinePreview } from './OfflinePreview';
import { OfflineRow } from './OfflineRow';
import { folderRows, keptFolderId, keptRows, type Row } from './rows';
import { useStatuses } from './status';
import { offlineSupported } from './store';
import { keptQuery, refreshQuery } from './sync';
import './offline.css';

const ROWS_AT_ONCE = 200;
/** How often the list follows a download. */
const POLL_MS = 2000;

interface Folder {
  space: string;
  path: string;
}

/** The parameters are those of `routes.files`. */
function address(folder?: Folder, id?: string): string {
  return folder || id ? routes.offline + queryString({ ...folder, id }) : routes.offline;
}

function useRows(all: Kept[] | undefined, space: string | null, path: string) {
  return useMemo(
    () => all && (space === null ? keptRows(all) : folderRows(all, space, path)),
    [all, space, path],
  );
}

function useKeptFolderId(all: Kept[] | undefined, space: string | null, path: string) {
  return useMemo(() => all && keptFolderId(all, space, path), [all, space, path]);
}

export function OfflinePage() {
  const { searchParams } = useLocation();
  const spaceId = searchParams.get('space');
  const path = spaceId === null ? '' : (searchParams.get('path') ?? '');
  const folder = spaceId === null ? undefined : { space: spaceId, path };

  const signedIn = useUser() !== undefined;
  const startedOffline = useStartedOffline();
  const canUpdate = signedIn && offlineSupported && !startedOffline;
  const refresh = useQuery({ ...refreshQuery, enabled: canUpdate });
  const isSaving = Object.values(useStatuses()).some((status) => status?.progress !== undefined);
  const { data: all, error, refetch } = useQuery({ ...keptQuery, refetchInterval: isSaving && POLL_MS });
  const rows = useRows(all, spaceId, path);
  const keptId = useKeptFolderId(all, spaceId, path);
  const folderId =
    keptId ?? (searchParams.has('preview') ? undefined : (searchParams.get('id') ?? undefined));
  const summary = useMemo(() => (all?.length ? summarize(all) : undefined), [all]);

  const spaces = useQuery({ ...spacesQuery, enabled: signedIn }).data ?? [];
  const writable = spaces.filter((space) => canWrite(space) && space.kind === 'folder');
  const target = folder
    ? writable.find(({ id }) => id === spaceId)
    : (writable.find(({ space_kind }) => space_kind === 'personal') ??
      writable.find(({ shared }) => !shared));
  const space = spaces.find(({ id }) => id === spaceId);
  const title = displayName(baseName(path) || (space ? spaceName(space) : t('Offline files')));

  return (
    <Page
      title={title}
      description={folder ? t('Only what is kept offline is listed.') : summary}
      actions={
        <>
          {target && <UploadMenu space={target} path={path} id={folderId} />}
          {folder && (
            <LinkButton
              icon={ArrowUp}
              href={address(path ? { ...folder, path: parentPath(path) } : undefined)}
            >
              {path ? t('Parent folder') : t('All offline files')}
            </LinkButton>
          )}
          {canUpdate && summary && (
            <Button icon={RotateCw} isPending={refresh.isFetching} onPress={() => void refresh.refetch()}>
              {t('Update')}
            </Button>
          )}
        </>
      }
    >
      {startedOffline && (
        <Notice>{t('You are offline. The app reconnects by itself, and then sends your uploads.')}</Notice>
      )}
      {canUpdate && refresh.error && (
        <Notice>{t('The server cannot be reached. These copies may be out of date.')}</Notice>
      )}
      {target && (
        <p className="muted small offline-target">
          {t('Uploads go to {folder}.', { folder: displayName(joinPath(spaceName(target), path)) })}
        </p>
      )}
      {error && <ErrorState error={error} onRetry={refetch} />}
      {!error && !rows && <Skeleton />}
      {rows?.length === 0 && (
        <EmptyState
          icon={CloudOff}
          title={offlineSupported ? t('No offline files') : t('Offline files need HTTPS')}
        >
          {offlineSupported
            ? t(
                'Make a file or folder available offline from its menu. It then opens here without a network.',
              )
            : t(
                'Browsers keep files for offline use only on HTTPS addresses, and some not in private windows.',
              )}
        </EmptyState>
      )}
      {!!rows?.length && <Rows key={address(folder)} rows={rows} folder={folder} />}
    </Page>
  );
}

function summarize(all: Kept[]): string {
  const files = all.flatMap((kept) => filesOf(kept.root).filter(({ node }) => readable(kept, node)));
  return t(
    '{count, plural, one {# file} other {# files}} on this device, {size}. Signing out removes them.',
    {
      count: files.length,
      size: formatBytes(bytesOf(files)),
    },
  );
}

function Rows({ rows, folder }: { rows: Row[]; folder: Folder | undefined }) {
  const { searchParams } = useLocation();
  const statuses = useStatuses();
  const [shown, setShown] = useState(ROWS_AT_ONCE);
  const files = useMemo(
    () =>
      rows.flatMap((row) => {
        const state = row.kind === 'file' && row.node && readable(row.kept, row.node);
        // An earlier state can have an earlier name.
        return state ? [{ row, id: row.node?.entry.id, entry: { ...state, name: row.name } }] : [];
      }),
    [rows],
  );
  const index = files.findIndex(({ id, row }) =>
    searchParams.has('id') ? id === searchParams.get('id') : row.name === searchParams.get('preview'),
  );
  const open = files[index];

  // An open file has an address, so that Back closes it, and so that it stays open when the network returns.
  const step = (file: (typeof files)[number] | undefined) =>
    file && (() => navigate(address(folder, file.id), { replace: true, state: history.state }));
  const close = () => (history.state === 'opened' ? goBack() : navigate(address(folder), { replace: true }));
  function opener({ kind, space, path, kept, node }: Row) {
    if (kind === 'folder') return () => navigate(address({ space, path }));
    return (
      node && readable(kept, node) && (() => navigate(address(folder, node.entry.id), { state: 'opened' }))
    );
  }

  return (
    <>
      <ul className="list">
        {rows.slice(0, shown).map((row) => (
          <OfflineRow
            key={`${row.kept.key} ${row.kind} ${row.path}`}
            row={row}
            status={statuses[row.kept.key]}
            showsPlace={!folder}
            onOpen={opener(row)}
          />
        ))}
      </ul>
      {rows.length > shown && (
        <Button onPress={() => setShown(shown + ROWS_AT_ONCE)}>{t('Show more')}</Button>
      )}
      {open && (
        <OfflinePreview
          keptKey={open.row.kept.key}
          entry={open.entry}
          onClose={close}
          onPrevious={step(files[index - 1])}
          onNext={step(files[index + 1])}
        />
      )}
    </>
  );
}
