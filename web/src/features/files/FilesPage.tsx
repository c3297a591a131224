import { FolderOpen, FolderX } from 'lucide-react';
import { Suspense, useEffect, useMemo, useState } from 'react';
import {
  canWrite,
  errorMessage,
  isApiError,
  isTeamSpace,
  spaceName,
  type Entry,
  type Space,
} from '../../api';
import { EntryMenu } from '../../app/lazy';
import { formatBytes, formatCount } from '../../lib/format';
import { useIsPhone, usePageTitle } from '../../lib/hooks';
import { joinPath, parentPath } from '../../lib/paths';
import { usePreference } from '../../lib/preference';
import { navigate, routes, useLocation } from '../../lib/router';
import {
  Badge,
  Button,
  displayName,
  EmptyState,
  ErrorState,
  LinkButton,
  Notice,
  Skeleton,
  Spinner,
  toastError,
} from '../../ui';
import { UploadDropZone } from '../uploads';
import { folderId, shownId, useAddress } from './address';
import { Breadcrumbs } from './Breadcrumbs';
import { commandsFor, type CommandId } from './commands';
import { EntryGrid, type MenuRequest } from './EntryGrid';
import { FileDialogs, type OpenDialog } from './FileDialogs';
import { FolderPreview, openPreview } from './FolderPreview';
import { ENTRIES_MAX, hasPagesToLoad, useListing } from './listing';
import { useLiveListing } from './live';
import { describeSharing, download, placeName, remove, undo } from './operations';
import { sortDirection, sortEntries, sortKey, view } from './order';
import { useSelection } from './selection';
import { ColumnHeaders, FolderToolbar, SelectionToolbar } from './Toolbar';
import './files.css';

/** Shortcuts that work wherever the focus is, also in an empty folder. */
function useFolderShortcuts(space: Space, path: string) {
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      if (event.target instanceof Element && event.target.closest('input[type=search], [role=dialog]'))
        return;
      if (event.key === 'z' && (event.ctrlKey || event.metaKey)) undo();
      else if (event.key === 'ArrowUp' && event.altKey && path)
        navigate(routes.files(space, parentPath(path)));
      else return;
      event.preventDefault();
    };
    window.addEventListener('keydown', onKeyDown);
    return () => window.removeEventListener('keydown', onKeyDown);
  }, [space, path]);
}

export function FilesPage({ space, path }: { space: Space; path: string }) {
  const place = { space, path };
  const query = useListing(space, path);
  const isGone = isApiError(query.error, 'not_found');
  const listing = isGone ? undefined : query.data;
  useLiveListing(space, path, listing);
  useFolderShortcuts(space, path);

  const key = usePreference(sortKey);
  const descending = usePreference(sortDirection) === 'descending';
  const isTiles = usePreference(view) === 'grid';
  const isPhone = useIsPhone();
  const byName = listing?.entries;
  const entries = useMemo(() => sortEntries(byName ?? [], key, descending), [byName, key, descending]);
  const selection = useSelection(entries);
  const [dialog, setDialog] = useState<OpenDialog>();
  const [menu, setMenu] = useState<MenuRequest>();
  const preview = useLocation().searchParams.get('preview');
  const shown = useMemo(() => listing && shownId(space, listing, preview), [space, listing, preview]);
  const { isResolving } = useAddress(isGone ? null : shown);
  usePageTitle(preview === null ? placeName(place) : displayName(preview));

  function open(entry: Entry) {
    if (entry.kind === 'folder') navigate(routes.entry(space, joinPath(path, entry.name), entry));
    else openPreview(place, entry);
  }

  async function askOrDelete(targets: Entry[]) {
    const sharing = await describeSharing(place, targets);
    const ask = (type: 'delete' | 'delete-shared') => setDialog({ type, entries: targets, sharing });
    if (listing?.keeps_versions === false) ask('delete');
    else if (sharing) ask('delete-shared');
    else {
      await remove(place, targets).catch((error: unknown) => {
        if (!isApiError(error, 'no_trash')) throw error;
        ask('delete');
      });
    }
  }

  function run(id: CommandId, targets: Entry[]) {
    const [entry] = targets;
    if (!entry || !commandsFor(space, targets).some((command) => command.id === id)) return;
    if (id === 'download') download(place, targets, targets.length === entries.length && !listing?.next);
    else if (id === 'delete') {
      selection.clear();
      askOrDelete(targets).catch(toastError);
    } else if (id === 'address') {
      setDialog({ type: id, id: entry.id, url: routes.entry(space, joinPath(path, entry.name), entry) });
    } else if (id === 'move' || id === 'copy') setDialog({ type: id, entries: targets });
    else if (id === 'rename' || id === 'resolve' || id === 'lock') setDialog({ type: id, entry });
    else setDialog({ type: id, path: joinPath(path, entry.name), kind: entry.kind });
  }

  function content() {
    const loading = (
      <div className="files-inset">
        <Skeleton rows={8} />
      </div>
    );
    if (isResolving && (isGone || preview === null)) return loading;
    if (isGone) {
      const back = <LinkButton href={routes.files(space)}>Go to {displayName(spaceName(space))}</LinkButton>;
      return (
        <EmptyState icon={FolderX} title="Folder not found" actions={back}>
          It may have been moved, renamed or deleted.
        </EmptyState>
      );
    }
    if (!listing && query.error) {
      const offline = isApiError(query.error, 'offline') && (
        <LinkButton href={routes.offline}>Offline files</LinkButton>
      );
      return <ErrorState error={query.error} onRetry={query.refetch} actions={offline} />;
    }
    if (!listing || (entries.length === 0 && hasPagesToLoad(listing))) return loading;
    if (entries.length === 0) {
      const hint = isPhone
        ? 'Use Upload to add files and photos.'
        : 'Drop files or folders here, or use Upload.';
      return (
        <EmptyState icon={FolderOpen} title="This folder is empty">
          {canWrite(space) ? hint : 'Files that others add will appear here.'}
        </EmptyState>
      );
    }
    return (
      <>
        {!isTiles && <ColumnHeaders selection={selection} total={entries.length} />}
        <EntryGrid
          place={place}
          entries={entries}
          selection={selection}
          isTiles={isTiles}
          onOpen={open}
          onCommand={run}
          onMenu={setMenu}
        />
      </>
    );
  }

  const problem = listing && (query.error ?? listing.error);
  return (
    <>
      <div className="files-header">
        <Breadcrumbs place={place} />
        {isTeamSpace(space) && <Badge tone="accent">Team space</Badge>}
        {!canWrite(space) && <Badge>View only</Badge>}
        {!path && space.quota_bytes != null && (
          <Badge tone={space.bytes >= space.quota_bytes * 0.9 ? 'warning' : 'neutral'}>
            {formatBytes(space.bytes)} of {formatBytes(space.quota_bytes)}
          </Badge>
        )}
        {listing && entries.length > 0 && (
          <span className="files-count row small muted desktop-only">
            {hasPagesToLoad(listing) && <Spinner size={14} />}
            {formatCount(entries.length, 'item')}
          </span>
        )}
      </div>
      {selection.selected.length > 0 ? (
        <SelectionToolbar
          place={place}
          selection={selection}
          onCommand={(id) => run(id, selection.selected)}
        />
      ) : (
        !isGone && (
          <FolderToolbar place={place} id={listing && folderId(space, listing)} onDialog={setDialog} />
        )
      )}
      {!!problem && (
        <div className="files-inset row">
          <Notice tone="warning">This list may be incomplete or out of date. {errorMessage(problem)}</Notice>
          <Button onPress={() => void query.refetch()}>Try again</Button>
        </div>
      )}
      {listing?.next !== undefined && entries.length >= ENTRIES_MAX && (
        <div className="files-inset">
          <Notice>
            Only the first {formatCount(entries.length, 'item')} are shown. Use search to find the others.
          </Notice>
        </div>
      )}
      {listing?.keeps_versions === false && canWrite(space) && (
        <div className="files-inset">
          <Notice tone="warning">
            This space keeps no versions. Deleting or replacing a file is permanent.
          </Notice>
        </div>
      )}
      <UploadDropZone space={space} path={path} disabled={!canWrite(space) || !listing}>
        {content()}
      </UploadDropZone>
      <Suspense>
        {preview !== null && listing && !isResolving && (
          <FolderPreview place={place} entries={entries} name={preview} onCommand={run} />
        )}
      </Suspense>
      <Suspense>
        {menu && (
          <EntryMenu
            place={place}
            request={menu}
            onOpen={open}
            onSelect={
              isPhone && selection.selected.length === 0
                ? () => selection.select(selection.focusIndex, 'only')
                : undefined
            }
            onCommand={run}
            onClose={() => setMenu(undefined)}
          />
        )}
      </Suspense>
      <Suspense>
        {dialog && <FileDialogs dialog={dialog} place={place} onClose={() => setDialog(undefined)} />}
      </Suspense>
    </>
  );
}
