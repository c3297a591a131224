import { useInfiniteQuery, useQuery } from '@tanstack/react-query';
import { ArrowUp, ChevronRight, Share, Upload } from 'lucide-react';
import { useState } from 'react';
import { api, canWrite, spaceLabel, spaceName, spacesQuery, useUser, unwrap, type Space } from '../../api';
import { formatBytes } from '../../lib/format';
import { t } from '../../lib/i18n';
import { joinPath, parentPath } from '../../lib/paths';
import { navigate, routes, useLocation } from '../../lib/router';
import { Button, EmptyState, ErrorState, FileIcon, IconButton, Name, Page, Select, Skeleton } from '../../ui';
import { fromFileList } from './pick';
import { uploadQueue } from './queue';
import { discardSharedFiles, readSharedFiles } from './shared-files';
import './uploads.css';

const NAMES_SHOWN = 3;

/** Asks where to put the files that arrived from the share sheet. */
export function ShareTargetPage() {
  const failed = useLocation().searchParams.has('failed');
  const files = useQuery({ queryKey: ['shared-files'], queryFn: readSharedFiles, gcTime: 0 });
  const spaces = useQuery(spacesQuery);
  const error = files.error ?? spaces.error;

  let content = <Skeleton />;
  if (failed) {
    content = (
      <ErrorState
        title={t('The files did not arrive')}
        error={new Error(t('This device may be out of storage.'))}
      />
    );
  } else if (error) {
    content = <ErrorState error={error} onRetry={() => Promise.all([files.refetch(), spaces.refetch()])} />;
  } else if (files.data?.length === 0) {
    content = (
      <EmptyState icon={Share} title={t('Nothing to upload')}>
        {t('Choose Share in another app, then pick Holdfast.')}
      </EmptyState>
    );
  } else if (files.data && spaces.data) {
    const writable = spaces.data.filter((space) => canWrite(space) && space.kind === 'folder');
    content = <Destination files={files.data} spaces={writable} />;
  }
  return <Page title={t('Upload shared files')}>{content}</Page>;
}

function Destination({ files, spaces }: { files: File[]; spaces: Space[] }) {
  const [place, setPlace] = useState({ id: '', path: '' });
  const isGuest = useUser()?.guest !== undefined;
  const space = spaces.find(({ id }) => id === place.id) ?? spaces[0];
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
  const leave = (url: string) => {
    void discardSharedFiles();
    navigate(url, { replace: true });
  };
  return (
    <div className="stack upload-destination">
      <ul className="list">
        {files.slice(0, NAMES_SHOWN).map((file, index) => (
          <li key={index} className="list-row">
            <FileIcon name={file.name} />
            <Name className="grow">{file.name}</Name>
            <span className="muted small">{formatBytes(file.size)}</span>
          </li>
        ))}
      </ul>
      {files.length > NAMES_SHOWN && (
        <p className="muted">
          {t('and {count, plural, one {# more file} other {# more files}}', {
            count: files.length - NAMES_SHOWN,
          })}
        </p>
      )}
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
        <Subfolders space={space} path={place.path} onOpen={open} />
      </div>
      <div className="row">
        <Button
          variant="primary"
          icon={Upload}
          onPress={() => {
            uploadQueue.add(space.id, place.path, fromFileList(files));
            leave(routes.files(space, place.path));
          }}
        >
          {t('Upload here')}
        </Button>
        <Button onPress={() => leave(routes.home)}>{t('Discard')}</Button>
      </div>
    </div>
  );
}

function Subfolders({ space, path, onOpen }: { space: Space; path: string; onOpen: (path: string) => void }) {
  const listing = useInfiniteQuery({
    queryKey: ['subfolders', space.id, path],
    initialPageParam: undefined as string | undefined,
    queryFn: ({ pageParam: after }) =>
      unwrap(api.GET('/api/v1/files', { params: { query: { space: space.id, path, after } } })),
    getNextPageParam: (page) => page.next,
  });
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
