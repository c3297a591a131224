import { useMutation, useQuery } from '@tanstack/react-query';
import { Download, Ellipsis, Eye, History, Tag } from 'lucide-react';
import { useState } from 'react';
import {
  api,
  canWrite,
  contentUrl,
  queryClient,
  spaceChanged,
  startDownload,
  unwrap,
  type Schemas,
  type Space,
} from '../../api';
import { useBack } from '../../lib/back';
import { formatBytes, formatDateTime } from '../../lib/format';
import { t } from '../../lib/i18n';
import { baseName } from '../../lib/paths';
import {
  Badge,
  Button,
  Dialog,
  displayName,
  EmptyState,
  ErrorNotice,
  ErrorState,
  FormDialog,
  IconButton,
  Menu,
  MenuItem,
  Name,
  Skeleton,
  TextField,
  toast,
} from '../../ui';
import { PreviewDialog } from '../preview';
import { describeAuthor } from './author';

type Version = Schemas['Version'];

const VERSIONS_PER_PAGE = 50;

interface Props {
  space: Space;
  path: string;
  onClose: () => void;
}

const reload = (space: Space) => queryClient.invalidateQueries({ queryKey: ['versions', space.id] });

export function VersionsDialog({ space, path, onClose }: Props) {
  return (
    <Dialog title={t('Versions of “{name}”', { name: displayName(baseName(path)) })} onClose={onClose} wide>
      <VersionList space={space} path={path} />
    </Dialog>
  );
}

export function VersionList({ space, path }: Omit<Props, 'onClose'>) {
  const name = baseName(path);
  const { data, error, refetch } = useQuery({
    queryKey: ['versions', space.id, path],
    queryFn: () => unwrap(api.GET('/api/v1/versions', { params: { query: { space: space.id, path } } })),
  });
  const [opened, setOpened] = useState<Version>();
  useBack(() => setOpened(undefined), opened !== undefined);
  const [naming, setNaming] = useState<Version>();
  const [limit, setLimit] = useState(VERSIONS_PER_PAGE);
  const restore = useMutation({
    mutationFn: ({ id }: Version) =>
      unwrap(api.POST('/api/v1/versions/restore', { body: { space: space.id, path, version: id } })),
    onSuccess: async (_, version) => {
      spaceChanged(space);
      await reload(space);
      toast(t('Restored the version of {time}.', { time: formatDateTime(version.modified_ms) }));
    },
  });

  return (
    <>
      {error && <ErrorState error={error} onRetry={refetch} />}
      {!error && !data && <Skeleton rows={3} />}
      {data?.length === 0 && <EmptyState icon={History} title={t('No versions are kept for this file')} />}
      <ErrorNotice error={restore.error} />
      {!!data?.length && (
        <ul className="list" aria-label={t('Versions')}>
          {data.slice(0, limit).map((version) => (
            <li key={version.id} className="list-row">
              <div className="grow">
                {version.name && (
                  <strong>
                    <Name>{version.name}</Name>
                  </strong>
                )}
                <p>{formatDateTime(version.modified_ms)}</p>
                <p className="muted small">
                  {[!version.deleted && formatBytes(version.bytes), describeAuthor(version)]
                    .filter(Boolean)
                    .join(' · ')}
                </p>
              </div>
              {version.deleted ? (
                <Badge>{t('Deleted')}</Badge>
              ) : (
                <>
                  {version.latest && <Badge tone="accent">{t('Current')}</Badge>}
                  {!version.latest && canWrite(space) && (
                    <Button
                      isPending={restore.isPending && restore.variables.id === version.id}
                      onPress={() => restore.mutate(version)}
                    >
                      {t('Restore')}
                    </Button>
                  )}
                  <Menu
                    trigger={
                      <IconButton
                        label={t('Actions for the version of {time}', {
                          time: formatDateTime(version.modified_ms),
                        })}
                        icon={Ellipsis}
                      />
                    }
                  >
                    <MenuItem icon={Eye} onAction={() => setOpened(version)}>
                      {t('Open')}
                    </MenuItem>
                    <MenuItem
                      icon={Download}
                      onAction={() => startDownload(contentUrl(space, path, version.id), name)}
                    >
                      {t('Download')}
                    </MenuItem>
                    {canWrite(space) && (
                      <MenuItem icon={Tag} onAction={() => setNaming(version)}>
                        {t('Name this version')}
                      </MenuItem>
                    )}
                  </Menu>
                </>
              )}
            </li>
          ))}
        </ul>
      )}
      {data && data.length > limit && (
        <Button onPress={() => setLimit(limit + VERSIONS_PER_PAGE)}>{t('Show more')}</Button>
      )}
      {data && canWrite(space) && (
        <p className="muted small">
          {t('Restoring adds a copy as the newest version, so no version is lost.')}
        </p>
      )}
      {opened && (
        <PreviewDialog
          space={space}
          path={path}
          version={opened.id}
          entry={{ id: opened.id, name, kind: 'file', bytes: opened.bytes, modified_ms: opened.modified_ms }}
          onClose={() => setOpened(undefined)}
        />
      )}
      {naming && (
        <NameDialog space={space} path={path} version={naming} onClose={() => setNaming(undefined)} />
      )}
    </>
  );
}

function NameDialog({ space, path, version, onClose }: Props & { version: Version }) {
  const [name, setName] = useState(version.name ?? '');
  async function save() {
    const body = { space: space.id, path, version: version.id, name: name.trim() };
    await unwrap(api.PUT('/api/v1/versions/name', { body }));
    await reload(space);
  }
  return (
    <FormDialog title={t('Name this version')} submitLabel={t('Save')} onClose={onClose} onSubmit={save}>
      <TextField
        label={t('Name')}
        hint={t('A named version is never pruned. Leave this empty to remove the name.')}
        value={name}
        onChange={setName}
        autoFocus
      />
    </FormDialog>
  );
}
