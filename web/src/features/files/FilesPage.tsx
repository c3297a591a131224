import { FolderLock, FolderOpen, FolderX } from 'lucide-react';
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
import { EditorDialog, EntryMenu } from '../../app/lazy';
import { formatBytes } from '../../lib/format';
import { useIsPhone, usePageTitle } from '../../lib/hooks';
import { t } from '../../lib/i18n';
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
import { setFavourite } from '../home/queries';
import { copyAddress } from '../sharing/copy';
import { useMayShare } from '../sharing/rule';
import { sendFile } from '../sharing/send';
import { UploadDropZone } from '../uploads';
import { shownId, useAddress } from './address';
import { Breadcrumbs } from './Breadcrumbs';
import { commandsFor, type CommandId } from './commands';
import { useDetails } from './details';
import { EntryGrid, type MenuRequest } from './EntryGrid';
import { FileDialogs, type OpenDialog } from './FileDialogs';
import { FolderDetails } from './FolderDetails';
import { FolderPreview, openPreview } from './FolderPreview';
import { ENTRIES_MAX, hasPagesToLoad, useListing } from './listing';
import { isSystemLitter } from './litter';
import { useLiveListing } from './live';
import { useMarks } from './marks';
import { download, placeName, removeOrAsk, undo } from './operations';
import { sortDirection, sortEntries, sortKey, systemFiles, view } from './order';
import { useCameFrom } from './position';
import { forgetAction, requestedDialog } from './requested-dialog';
import { withAccess } from './restricted';
import { useSelection } from './selection';
import { ColumnHeaders, FolderToolbar, SelectionToolbar } from './Toolbar';
import './files.css';

/** Shortcuts that work wherever the focus is, also in an empty folder. */
function useFolderShortcuts(space: Space, path: string) {
  useEffect(() => {
    const onKeyDown = (event: KeyboardEvent) => {
      if (
        event.target instanceof Element &&
        event.target.closest('input[type=search], input[type=text], textarea, [role=dialog]')
      )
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

export function FilesPage({ space: whole, path }: { space: Space; path: string }) {
  const query = useListing(whole, path);
  const isGone = isApiError(query.error, 'not_found');
  const listing = isGone ? undefined : query.data;
  const restricted = listing?.restricted;
  const space = useMemo(() => withAccess(whole, restricted), [whole, restricted]);
  const place = { space, path };
  const mayShare = useMayShare(space);
  useLiveListing(space, path, listing);
  useFolderShortcuts(space, path);
  const cameFrom = useCameFrom(place);

  const key = usePreference(sortKey);
  const descending = usePreference(sortDirection) === 'descending';
  const isTiles = usePreference(view) === 'grid';
  const isPhone = useIsPhone();
  const byName = listing?.entries;
  const hidesLitter = usePreference(systemFiles) === 'hidden' && space.kind === 'folder';
  const entries = useMemo(() => {
    const all = byName ?? [];
    return sortEntries(hidesLitter ? all.filter((entry) => !isSystemLitter(entry)) : all, key, descending);
  }, [byName, hidesLitter, key, descending]);
  const hiddenCount = (byName?.length ?? 0) - entries.length;
  const selection = useSelection(entries);
  const { marks, setVisibleFiles } = useMarks(place);
  const details = useDetails();
  const [editing, setEditing] = useState<{ path: string; entry?: Entry }>();
  const [dialog, setDialog] = useState<OpenDialog>();
  const [menu, setMenu] = useState<MenuRequest>();
  const { searchParams } = useLocation();
  const preview = searchParams.get('preview');
  const shown = useMemo(() => listing && shownId(space, listing, preview), [space, listing, preview]);
  const { isResolving } = useAddress(isGone ? null : shown);
  const requested =
    listing && !isResolving ? requestedDialog(searchParams, place, listing, marks, mayShare) : undefined;
  const openDialog = dialog ?? requested;
  usePageTitle(preview === null ? placeName(place) : displayName(preview));

  function open(entry: Entry) {
    if (entry.kind === 'folder') navigate(routes.entry(space, joinPath(path, entry.name), entry));
    else openPreview(place, entry);
  }

  function run(id: CommandId, targets: Entry[]) {
    const [entry] = targets;
    if (!entry || !commandsFor(space, targets, marks, mayShare).some((command) => command.id === id)) return;
    if (id === 'download') download(place, targets, targets.length === byName?.length && !listing?.next);
    else if (id === 'edit') setEditing({ path: joinPath(path, entry.name), entry });
    else if (id === 'favourite') void setFavourite(entry, !marks.favourites.has(entry.id));
    else if (id === 'details' || id === 'comments') {
      selection.select(
        entries.findIndex((other) => other.id === entry.id),
        'only',
      );
      details.open(id === 'comments' ? id : undefined);
    } else if (id === 'delete') {
      selection.clear();
      removeOrAsk(place, targets).then((question) => question && setDialog(question), toastError);
    } else if (id === 'address') void copyAddress(entry);
    else if (id === 'send') void sendFile(space, joinPath(path, entry.name), entry);
    else if (id === 'rewind') navigate(routes.rewind(space, joinPath(path, entry.name)));
    else if (id === 'move' || id === 'copy') setDialog({ type: id, entries: targets });
    else if (id === 'rename' || id === 'resolve' || id === 'lock') setDialog({ type: id, entry });
    else setDialog({ type: id, path: joinPath(path, entry.name), kind: entry.kind });
  }

  function closeDetails() {
    details.close();
    if (isPhone) selection.clear();
  }

  function content() {
    const loading = (
      <div className="files-inset">
        <Skeleton rows={8} />
      </div>
    );
    if (isResolving && (isGone || preview === null)) return loading;
    if (isGone) {
      const back = (
        <LinkButton href={routes.files(space)}>
          {t('Go to {space}', { space: displayName(spaceName(space)) })}
        </LinkButton>
      );
      return (
        <EmptyState icon={FolderX} title={t('Folder not found')} actions={back}>
          {t('It may have been moved, renamed or deleted.')}
        </EmptyState>
      );
    }
    if (!listing && query.error) {
      const offline = isApiError(query.error, 'offline') && (
        <LinkButton href={routes.offline}>{t('Offline files')}</LinkButton>
      );
      return <ErrorState error={query.error} onRetry={query.refetch} actions={offline} />;
    }
    if (!listing || (entries.length === 0 && hasPagesToLoad(listing))) return loading;
    if (restricted === 'closed') {
      return (
        <EmptyState icon={FolderLock} title={t('No access')}>
          {t('This folder is restricted. Ask a manager for access.')}
        </EmptyState>
      );
    }
    if (entries.length === 0) {
      const hint = isPhone
        ? t('Use Upload to add files and photos.')
        : t('Drop files or folders here, or use Upload.');
      return (
        <EmptyState
          icon={FolderOpen}
          title={hiddenCount > 0 ? t('This folder has only system files') : t('This folder is empty')}
        >
          {canWrite(space) ? hint : t('Files that others add will appear here.')}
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
          marks={marks}
          isTiles={isTiles}
          isComplete={!hasPagesToLoad(listing)}
          cameFrom={cameFrom}
          onVisibleFiles={setVisibleFiles}
          onOpen={open}
          onCommand={run}
          onMenu={setMenu}
        />
      </>
    );
  }

  const problem = listing && (query.error ?? listing.error);
  const showsDetails = details.isOpen && listing !== undefined;
  const toggle = { showsDetails, onToggleDetails: () => (details.isOpen ? closeDetails() : details.open()) };
  // Of several selected entries, the panel shows the one that the keyboard is on.
  const focused = entries[selection.focusIndex];
  const selected = focused && selection.ids.has(focused.id) ? focused : selection.selected[0];
  const main = (
    <>
      <div className="files-header">
        <Breadcrumbs place={place} />
        {isTeamSpace(space) && <Badge tone="accent">{t('Team space')}</Badge>}
        {restricted && <Badge>{t('Restricted')}</Badge>}
        {!canWrite(space) && restricted !== 'closed' && <Badge>{t('View only')}</Badge>}
        {!path && space.quota_bytes != null && (
          <Badge tone={space.bytes >= space.quota_bytes * 0.9 ? 'warning' : 'neutral'}>
            {t('{used} of {quota}', {
              used: formatBytes(space.bytes),
              quota: formatBytes(space.quota_bytes),
            })}
          </Badge>
        )}
        {listing && entries.length > 0 && (
          <span className="files-count row small muted desktop-only">
            {hasPagesToLoad(listing) && <Spinner size={14} />}
            {t('{count, plural, one {# item} other {# items}}', { count: entries.length })}
          </span>
        )}
      </div>
      {selection.selected.length > 0 ? (
        <SelectionToolbar
          place={place}
          selection={selection}
          marks={marks}
          {...toggle}
          onCommand={(id) => run(id, selection.selected)}
        />
      ) : (
        !isGone &&
        restricted !== 'closed' && (
          <FolderToolbar place={place} id={listing?.folder} onDialog={setDialog} {...toggle} />
        )
      )}
      {!!problem && (
        <div className="files-inset row">
          <Notice tone="warning">
            {t('This list may be incomplete or out of date.')} {errorMessage(problem)}
          </Notice>
          <Button onPress={() => void query.refetch()}>{t('Try again')}</Button>
        </div>
      )}
      {listing?.next !== undefined && listing.entries.length >= ENTRIES_MAX && (
        <div className="files-inset">
          <Notice>
            {t('Only the first {count, number} items are shown. Use search to find the others.', {
              count: entries.length,
            })}
          </Notice>
        </div>
      )}
      {listing?.keeps_versions === false && canWrite(space) && (
        <div className="files-inset">
          <Notice tone="warning">
            {t('This space keeps no versions. Deleting or replacing a file is permanent.')}
          </Notice>
        </div>
      )}
      <UploadDropZone space={space} path={path} id={listing?.folder} disabled={!canWrite(space) || !listing}>
        {content()}
      </UploadDropZone>
      {hiddenCount > 0 && (
        <div className="files-inset files-hidden row small muted">
          {t('{count, plural, one {# system file is hidden.} other {# system files are hidden.}}', {
            count: hiddenCount,
          })}
          <Button variant="ghost" onPress={() => systemFiles.set('shown')}>
            {t('Show system files')}
          </Button>
        </div>
      )}
    </>
  );
  return (
    <>
      <div className="files-page" data-details={showsDetails || undefined}>
        <div className="files-main">{main}</div>
        <Suspense>
          {showsDetails && preview === null && (
            <FolderDetails
              key={details.request?.count}
              place={place}
              folderId={listing.folder}
              entry={selected ?? (space.kind === 'file' ? entries[0] : undefined)}
              tab={details.request?.tab}
              onClose={closeDetails}
            />
          )}
        </Suspense>
      </div>
      <Suspense>
        {preview !== null && listing && !requested && (
          <FolderPreview
            place={place}
            entries={entries}
            name={preview}
            isResolving={isResolving}
            onCommand={run}
          />
        )}
      </Suspense>
      <Suspense>
        {menu && (
          <EntryMenu
            place={place}
            request={menu}
            marks={marks}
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
        {openDialog && (
          <FileDialogs
            dialog={openDialog}
            place={place}
            entries={byName ?? []}
            onNewFile={(name) => setEditing({ path: joinPath(path, name) })}
            onClose={dialog ? () => setDialog(undefined) : forgetAction}
          />
        )}
      </Suspense>
      <Suspense>
        {editing && <EditorDialog space={space} {...editing} onClose={() => setEditing(undefined)} />}
      </Suspense>
    </>
  );
}
