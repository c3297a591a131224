import { useInfiniteQuery } from '@tanstack/react-query';
import { useState } from 'react';
import {
  api,
  isTeamSpace,
  ownerLabel,
  queryClient,
  spaceChanged,
  spaceName,
  unwrap,
  type Schemas,
  type Space,
} from '../../api';
import { formatBytes, formatWhen } from '../../lib/format';
import { t } from '../../lib/i18n';
import { baseName } from '../../lib/paths';
import {
  Button,
  ConfirmDialog,
  displayName,
  ErrorState,
  FileIcon,
  Name,
  Notice,
  Page,
  ProgressBar,
  Skeleton,
} from '../../ui';
import { Section } from '../account/parts';
import { useMorePages } from '../history/paging';

/** The server's page size. A shorter page can still be followed by more. */
const PAGE_UPLOADS = 100;

export function StoragePage({ space }: { space: Space }) {
  return (
    <Page
      title={t('Storage')}
      description={t('What {space} holds, and how much it may hold.', {
        space: displayName(spaceName(space)),
      })}
    >
      <Usage space={space} />
      <Section
        title={t('Unfinished uploads')}
        description={t(
          'Uploads by anyone that are running or were abandoned. What has arrived counts towards the quota.',
        )}
      >
        {space.role === 'owner' ? (
          <Uploads space={space} />
        ) : (
          <Notice>
            {isTeamSpace(space)
              ? t('Only managers of the team space can see them.')
              : t('Only the owner, {owner}, can see them.', { owner: ownerLabel(space.owner) })}
          </Notice>
        )}
      </Section>
    </Page>
  );
}

function Meter({
  label,
  used,
  quota,
  children,
}: {
  label: string;
  used: number;
  quota: number | null | undefined;
  children: string;
}) {
  return (
    <>
      <p>{children}</p>
      {quota != null && <ProgressBar label={label} value={used / quota} danger={used >= quota * 0.9} />}
    </>
  );
}

function Usage({ space: { bytes, files, quota_bytes, quota_files } }: { space: Space }) {
  const hasQuota = quota_bytes != null || quota_files != null;
  return (
    <Section
      title={t('Usage')}
      description={
        hasQuota
          ? t('Old versions and the trash count too. The owner’s quota also applies.')
          : t('Old versions and the trash count too. This space has no quota of its own.')
      }
    >
      <Meter label={t('Space quota used')} used={bytes} quota={quota_bytes}>
        {quota_bytes == null
          ? formatBytes(bytes)
          : t('{used} of {quota}', { used: formatBytes(bytes), quota: formatBytes(quota_bytes) })}
      </Meter>
      <Meter label={t('File quota used')} used={files} quota={quota_files}>
        {quota_files == null
          ? t('{count, plural, one {# file or version} other {# files and versions}}', { count: files })
          : t('{used, number} of {quota, number} files and versions', { used: files, quota: quota_files })}
      </Meter>
    </Section>
  );
}

function Uploads({ space }: { space: Space }) {
  const query = useInfiniteQuery({
    queryKey: ['unfinished-uploads', space.id],
    queryFn: ({ pageParam: after }) =>
      unwrap(api.GET('/api/v1/uploads', { params: { query: { space: space.id, after } } })),
    initialPageParam: undefined as string | undefined,
    getNextPageParam: (page) => page.at(-1)?.id,
  });
  const pages = query.data?.pages;
  useMorePages(query, (pages?.at(-1)?.length ?? 0) < PAGE_UPLOADS);
  if (query.error) return <ErrorState error={query.error} onRetry={query.refetch} />;
  if (!pages) return <Skeleton rows={1} />;
  const uploads = pages.flat();
  if (uploads.length === 0) return <p className="muted small">{t('There are no unfinished uploads.')}</p>;
  return (
    <>
      <ul className="list" aria-label={t('Unfinished uploads')}>
        {uploads.map((upload) => (
          <UploadRow key={upload.id} space={space} upload={upload} />
        ))}
      </ul>
      {pages.at(-1)?.length === PAGE_UPLOADS && (
        <Button isPending={query.isFetchingNextPage} onPress={() => void query.fetchNextPage()}>
          {t('Show more')}
        </Button>
      )}
    </>
  );
}

function UploadRow({ space, upload }: { space: Space; upload: Schemas['UnfinishedUpload'] }) {
  const [confirming, setConfirming] = useState(false);
  const { id, path, user, bytes, created_ms } = upload;
  const name = displayName(baseName(path));
  async function cancel() {
    await unwrap(api.DELETE('/api/v1/uploads/{id}', { params: { path: { id } } }));
    spaceChanged(space);
    await queryClient.invalidateQueries({ queryKey: ['unfinished-uploads', space.id] });
  }
  return (
    <li className="list-row">
      <FileIcon name={path} kind="file" />
      <div className="grow">
        <Name>{path}</Name>
        <Name className="muted small">{user ?? t('An S3 client')}</Name>
        <p className="muted small">
          {t('{size} so far', { size: formatBytes(bytes) })} · {formatWhen(created_ms)}
        </p>
      </div>
      <Button aria-label={t('Cancel the upload of {name}', { name })} onPress={() => setConfirming(true)}>
        {t('Cancel')}
      </Button>
      {confirming && (
        <ConfirmDialog
          title={t('Cancel the upload of “{name}”?', { name })}
          confirmLabel={t('Cancel upload')}
          danger
          onConfirm={cancel}
          onClose={() => setConfirming(false)}
        >
          {t('What has arrived is deleted. If the upload is still running, it fails or starts again.')}
        </ConfirmDialog>
      )}
    </li>
  );
}
