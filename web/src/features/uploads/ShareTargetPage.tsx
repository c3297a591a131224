import { useInfiniteQuery, useQuery } from '@tanstack/react-query';
import { ArrowUp, ChevronRight, Share, Upload } from 'lucide-react';
import { useEffect, useState } from 'react';
import {
  api,
  canWrite,
  isApiError,
  spaceLabel,
  spaceName,
  spacesQuery,
  useUser,
  unwrap,
  type Space,
} from '../../api';
import { formatBytes } from '../../lib/format';
import { t } from '../../lib/i18n';
import { joinPath, parentPath } from '../../lib/paths';
import { navigate, routes, useLocation } from '../../lib/router';
import {
  Button,
  ConfirmDialog,
  EmptyState,
  ErrorState,
  FileIcon,
  IconButton,
  LinkButton,
  Name,
  Page,
  Select,
  Skeleton,
  toastError,
} from '../../ui';
import { acceptShared, askForPersistence, discardShared } from './accept';
import { sharedFilesQuery } from './queue';
import type { StoredUpload } from './store';
import './uploads.css';

/** Asks where to put the files that arrived from the share sheet. They stay on the device until then. */
export function ShareTargetPage() {
  const failed = useLocation().searchParams.has('failed');
  const files = useQuery(sharedFilesQuery(useUser()?.name)).data;
  const spaces = useQuery(spacesQuery);
  useEffect(askForPersistence, []);

  let content = <Skeleton />;
  if (failed) {
    content = (
      <ErrorState
        title={t('The files did not arrive')}
        error={
          new Error(
            t(
              'This device may be out of storage. Make room and share them again, or choose them with Upload.',
            ),
          )
        }
        actions={<LinkButton href={routes.home}>{t('Go to your files')}</LinkButton>}
      />
    );
  } else if (files?.length === 0) {
    content = (
      <EmptyState icon={Share} title={t('Nothing to upload')}>
        {t('Choose Share in another app, then pick Holdfast.')}
      </EmptyState>
    );
  } else if (files) {
    const writable = spaces.data?.filter((space) => canWrite(space) && space.kind === 'folder');
    content = (
      <div className="stack upload-destination">
        <SharedFiles files={files} />
        {writable && <Destination files={files} spaces={writable} />}
        {!writable && spaces.error && <ErrorState error={spaces.error} onRetry={spaces.refetch} />}
      </div>
    );
  }
  return <Page title={t('Files to upload')}>{content}</Page>;
}

function SharedFiles({ files }: { files: StoredUpload[] }) {
  const [isAsking, setAsking] = useState(false);
  return (
    <>
      <ul className="list upload-shared" tabIndex={0} aria-label={t('Files to upload')}>
        {files.map(({ key, path, file }) => (
          <li key={key} className="list-row">
            <FileIcon name={path} />
            <Name className="grow">{path}</Name>
            <span className="muted small">{formatBytes(file?.size ?? 0)}</span>
          </li>
        ))}
      </ul>
      <div className="row">
        <p className="grow muted small">
          {t('Saved on this device. You can choose the folder now or later.')}
        </p>
        <Button onPress={() => setAsking(true)}>{t('Discard')}</Button>
      </div>
      {isAsking && (
        <ConfirmDialog
          title={t('Discard {count, plural, one {# file} other {# files}}?', { count: files.length })}
          confirmLabel={t('Discard')}
          danger
          onConfirm={() => discardShared(files).then(() => navigate(routes.home, { replace: true }))}
          onClose={() => setAsking(false)}
        >
          {t('The app deletes its copies, and does not upload them.')}
        </ConfirmDialog>
      )}
    </>
  );
}

function Destination({ files, spaces }: { files: StoredUpload[]; spaces: Space[] }) {
  const [place, setPlace] = useState({ id: '', path: '' });
  const isGuest = useUser()?.guest !== undefined;
  const space = spaces.find(({ id }) => id === place.id) ?? spaces[0];
  const listing = useSubfolders(space?.id ?? '', place.path);
  if (!space) {
    return (
      <EmptyState icon={Upload} title={t('You have no space to upload to')}>
        {isGuest
          ? t('Ask for a folder that you can edit, then share the files again.')
          : t('Create a space, then share the files again.')}
      </EmptyState>
    );
  }
  const open = (path: string) => setPlace({ id: space.id, path });
  const upload = () =>
    acceptShared(
      { space: space.id, folder: place.path, folderId: listing.data?.pages[0]?.folder },
      files,
    ).then(() => navigate(routes.files(space, place.path), { replace: true }), toastError);
  return (
    <>
      <Select
        label={t('Space')}
        value={space.id}
        options={spaces.map((choice) => ({ value: choice.id, label: spaceLabel(choice) }))}
        onChange={(id) => setPlace({ id, path: '' })}
      />
      <div className="card">
        <div className="row">
          <IconButton
            label={t('Parent folder')}
            icon={ArrowUp}
            isDisabled={!place.path}
            onPress={() => open(parentPath(place.path))}
          />
          <Name>{joinPath(spaceName(space), place.path)}</Name>
        </div>
        <Subfolders listing={listing} path={place.path} onOpen={open} />
      </div>
      <div className="row">
        <Button variant="primary" icon={Upload} onPress={() => void upload()}>
          {t('Upload here')}
        </Button>
      </div>
    </>
  );
}

function useSubfolders(space: string, path: string) {
  return useInfiniteQuery({
    queryKey: ['subfolders', space, path],
    enabled: space !== '',
    initialPageParam: undefined as string | undefined,
    queryFn: ({ pageParam: after }) =>
      unwrap(api.GET('/api/v1/files', { params: { query: { space, path, after } } })),
    getNextPageParam: (page) => page.next,
  });
}

interface SubfoldersProps {
  listing: ReturnType<typeof useSubfolders>;
  path: string;
  onOpen: (path: string) => void;
}

function Subfolders({ listing, path, onOpen }: SubfoldersProps) {
  if (isApiError(listing.error, 'offline')) {
    return <p className="muted small">{t('Subfolders are shown when the server can be reached.')}</p>;
  }
  if (listing.error) return <ErrorState error={listing.error} onRetry={listing.refetch} />;
  if (!listing.data) return <Skeleton rows={2} />;
  const folders = listing.data.pages.flatMap((page) => page.entries).filter(({ kind }) => kind === 'folder');
  return (
    <div className="upload-folders">
      {folders.map(({ id, name }) => (
        <Button key={id} variant="ghost" onPress={() => onOpen(joinPath(path, name))}>
          <FileIcon name={name} kind="folder" />
          <Name className="grow">{name}</Name>
          <ChevronRight size={16} aria-hidden />
        </Button>
      ))}
      {listing.hasNextPage ? (
        <Button isPending={listing.isFetching} onPress={() => void listing.fetchNextPage()}>
          {t('Look for more folders')}
        </Button>
      ) : (
        folders.length === 0 && <p className="muted small">{t('This folder has no subfolders.')}</p>
      )}
    </div>
  );
}
