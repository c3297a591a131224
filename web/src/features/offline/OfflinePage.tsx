import { useQuery } from '@tanstack/react-query';
import { CloudOff, RotateCw, Trash2 } from 'lucide-react';
import { useEffect, useState } from 'react';
import { Button as AriaButton } from 'react-aria-components';
import { canWrite, spacesQuery, useUser } from '../../api';
import { formatBytes } from '../../lib/format';
import { t } from '../../lib/i18n';
import { joinPath, parentPath } from '../../lib/paths';
import {
  Button,
  displayName,
  EmptyState,
  ErrorState,
  FileIcon,
  IconButton,
  Name,
  Notice,
  Page,
  Skeleton,
  toastError,
} from '../../ui';
import { PreviewFrame, type FrameProps } from '../preview/PreviewFrame';
import { localSource, type Source } from '../preview/source';
import { Loading } from '../preview/states';
import { Viewer } from '../preview/Viewer';
import { useLocation } from '../../lib/router';
import { UploadMenu } from '../uploads';
import { useStartedOffline } from './offline-start';
import { offlineFilesChanged, offlineFilesQuery, refreshQuery } from './queries';
import { keyOf, offlineSupported, readOfflineFile, removeOfflineFile, type OfflineFile } from './store';
import './offline.css';

export function OfflinePage() {
  const signedIn = useUser() !== undefined;
  const { data: files, error, refetch } = useQuery(offlineFilesQuery);
  const refresh = useQuery({ ...refreshQuery, enabled: signedIn && offlineSupported });
  const [openKey, setOpenKey] = useState<string>();
  const { searchParams } = useLocation();
  const spaces = useQuery({ ...spacesQuery, enabled: signedIn }).data;
  const named = spaces?.find(({ id }) => id === searchParams.get('space'));
  const space = named ?? spaces?.find(({ shared }) => !shared);
  const upload = space && canWrite(space) && (
    <UploadMenu space={space} path={(named && searchParams.get('path')) ?? ''} />
  );
  const notice = useStartedOffline() && (
    <Notice>{t('You are offline. The app reconnects by itself, and then sends your uploads.')}</Notice>
  );

  if (!files?.length) {
    return (
      <Page title={t('Offline files')} actions={upload}>
        {notice}
        {error && <ErrorState error={error} onRetry={refetch} />}
        {!error && !files && <Skeleton />}
        {files && (
          <EmptyState
            icon={CloudOff}
            title={offlineSupported ? t('No offline files') : t('Offline files need HTTPS')}
          >
            {offlineSupported
              ? t('Make a file available offline from its menu. It then opens here without a network.')
              : t(
                  'Browsers keep files for offline use only on HTTPS addresses, and some not in private windows.',
                )}
          </EmptyState>
        )}
      </Page>
    );
  }

  const index = files.findIndex((file) => keyOf(file) === openKey);
  const open = files[index];
  const opener = (file: OfflineFile | undefined) => file && (() => setOpenKey(keyOf(file)));
  const bytes = files.reduce((sum, file) => sum + file.entry.bytes, 0);
  return (
    <Page
      title={t('Offline files')}
      description={t(
        '{count, plural, one {# file} other {# files}} on this device, {size}. Signing out removes them.',
        { count: files.length, size: formatBytes(bytes) },
      )}
      actions={
        signedIn && (
          <>
            {upload}
            <Button icon={RotateCw} isPending={refresh.isFetching} onPress={() => void refresh.refetch()}>
              {t('Update')}
            </Button>
          </>
        )
      }
    >
      {notice}
      {!notice && signedIn && refresh.error && (
        <Notice>{t('The server cannot be reached. These copies may be out of date.')}</Notice>
      )}
      <ul className="list">
        {files.map((file) => {
          const problem = refresh.data?.[keyOf(file)];
          return (
            <li key={keyOf(file)} className="list-row">
              <AriaButton className="offline-open grow" onPress={opener(file)}>
                <FileIcon name={file.entry.name} />
                <span className="grow">
                  <Name>{file.entry.name}</Name>
                  <Name className="muted small">{`${formatBytes(file.entry.bytes)} · ${joinPath(file.spaceName, parentPath(file.path))}`}</Name>
                  {problem && (
                    <span className="small offline-problem">{t('Not updated. {problem}', { problem })}</span>
                  )}
                </span>
              </AriaButton>
              <IconButton
                label={t('Remove {name} from this device', { name: displayName(file.entry.name) })}
                icon={Trash2}
                onPress={() => void removeOfflineFile(file).then(offlineFilesChanged, toastError)}
              />
            </li>
          );
        })}
      </ul>
      {open && (
        <OfflinePreview
          file={open}
          onClose={() => setOpenKey(undefined)}
          onPrevious={opener(files[index - 1])}
          onNext={opener(files[index + 1])}
        />
      )}
    </Page>
  );
}

type PreviewProps = { file: OfflineFile } & Pick<FrameProps, 'onClose' | 'onPrevious' | 'onNext'>;

function OfflinePreview({ file, ...frame }: PreviewProps) {
  const [loaded, setLoaded] = useState<{ file: OfflineFile; source?: Source; error?: unknown }>();
  useEffect(() => {
    let current = true;
    const loading = readOfflineFile(file)
      .then((blob) => localSource(file.entry.name, blob))
      .then(
        (source) => ({ file, source }),
        (error: unknown) => ({ file, source: undefined, error }),
      );
    void loading.then((result) => {
      if (current) setLoaded(result);
    });
    return () => {
      current = false;
      void loading.then(({ source }) => source && URL.revokeObjectURL(source.url));
    };
  }, [file]);

  const result = loaded?.file === file ? loaded : undefined;
  return (
    <PreviewFrame {...frame} entry={file.entry} downloadUrl={result?.source?.url}>
      {!result && <Loading />}
      {result && (result.source ? <Viewer source={result.source} /> : <ErrorState error={result.error} />)}
    </PreviewFrame>
  );
}
