import { Download, Ellipsis, Eye, Info, Link2, Trash2 } from 'lucide-react';
import { Fragment, lazy, Suspense, useState } from 'react';
import { Link } from 'react-aria-components';
import { startDownload } from '../../../api';
import { formatBytes, formatDateTime } from '../../../lib/format';
import { useDebounced } from '../../../lib/hooks';
import { t } from '../../../lib/i18n';
import { routes, useLocation } from '../../../lib/router';
import {
  Badge,
  Button,
  Checkbox,
  displayName,
  FileIcon,
  IconButton,
  Menu,
  MenuItem,
  Name,
  Notice,
} from '../../../ui';
import { SearchField, ServerTable, useCanChange, useServerList, type Column } from '../shared';
import type { Bucket } from './bucket';
import { DeleteObjects } from './DeleteObjects';
import { ObjectDetails } from './ObjectDetails';
import { downloadUrl, fileNameOf, idOf, listObjects, type StoredObject } from './objects';
import { ObjectDropZone, ObjectUploads, UploadButton } from './ObjectUploads';
import { PresignDialog } from './PresignDialog';

const ObjectPreview = lazy(async () => ({ default: (await import('./ObjectPreview')).ObjectPreview }));

const PAGE_OBJECTS = 200;

const hasContent = (object: StoredObject) => !object.folder && !object.delete_marker;

interface FolderProps {
  bucket: Bucket;
  /** Empty, or ending in a slash. */
  folder: string;
}

const folderUrl = (bucket: Bucket, prefix: string) =>
  routes.bucket(bucket.name, { tab: 'objects', prefix: prefix || undefined });

function FolderPath({ bucket, folder }: FolderProps) {
  const names = folder.split('/').slice(0, -1);
  return (
    <nav className="object-path" aria-label={t('Folder')}>
      <Link href={folderUrl(bucket, '')}>
        <Name>{bucket.name}</Name>
      </Link>
      {names.map((name, index) => (
        <Fragment key={index}>
          <span className="muted" aria-hidden>
            /
          </span>
          <Link href={folderUrl(bucket, `${names.slice(0, index + 1).join('/')}/`)}>
            <Name>{name || t('(no name)')}</Name>
          </Link>
        </Fragment>
      ))}
    </nav>
  );
}

function ObjectName({
  bucket,
  folder,
  object,
  onPreview,
}: FolderProps & { object: StoredObject; onPreview: () => void }) {
  const name = object.key.slice(folder.length) || t('(folder marker)');
  return (
    <>
      <FileIcon name={name} kind={object.folder ? 'folder' : 'file'} size={20} />
      {object.delete_marker ? (
        <Name>{name}</Name>
      ) : (
        <Link
          className="link"
          {...(object.folder ? { href: folderUrl(bucket, object.key) } : { onPress: onPreview })}
        >
          <Name>{name}</Name>
        </Link>
      )}
      {object.delete_marker && <Badge tone="warning">{t('Delete marker')}</Badge>}
      {object.version_id != null && object.latest && <Badge tone="accent">{t('Latest')}</Badge>}
    </>
  );
}

function Listing({
  bucket,
  folder,
  versions,
  onVersions,
}: FolderProps & { versions: boolean; onVersions: (on: boolean) => void }) {
  const [typed, setTyped] = useState('');
  const [open, setOpen] = useState<{ dialog: 'preview' | 'details' | 'link'; object: StoredObject }>();
  const [deleting, setDeleting] = useState<StoredObject[]>();
  const [marked, setMarked] = useState<string[]>([]);
  const prefix = folder + useDebounced(typed, 400);
  const list = useServerList({
    queryKey: ['objects', bucket.name, prefix, versions],
    load: async (after, limit) => {
      const { objects, next } = await listObjects(bucket.name, { prefix, versions, after, limit });
      return { rows: objects, next };
    },
    pageRows: PAGE_OBJECTS,
    // Each listing is an audit entry, so it is not repeated in the background.
    isQuiet: true,
  });
  // A folder has no version, so it is deleted only from the list of current objects.
  const canDelete = (object: StoredObject) => !(versions && object.folder);
  const deletable = list.rows.filter(canDelete);
  const selected = deletable.filter((object) => marked.includes(idOf(object)));
  const select = (objects: StoredObject[]) => setMarked(objects.map(idOf));
  const onClose = () => setOpen(undefined);
  const version: Column<StoredObject> = {
    title: t('Version'),
    desktopOnly: true,
    cell: (object) => <code>{object.version_id}</code>,
  };
  const columns: Column<StoredObject>[] = [
    {
      title: t('Name'),
      sort: ({ key }) => key,
      cell: (object) => (
        <div className="object-name">
          <Checkbox
            aria-label={t('Select {name}', { name: displayName(object.key) })}
            isDisabled={!canDelete(object)}
            isSelected={selected.includes(object)}
            onChange={(on) =>
              select(on ? [...selected, object] : selected.filter((other) => other !== object))
            }
          />
          <ObjectName
            bucket={bucket}
            folder={folder}
            object={object}
            onPreview={() => setOpen({ dialog: 'preview', object })}
          />
        </div>
      ),
    },
    ...(versions ? [version] : []),
    {
      title: t('Modified'),
      sort: (object) => (object.folder ? null : object.modified_ms),
      desktopOnly: true,
      cell: (object) => !object.folder && formatDateTime(object.modified_ms),
    },
    {
      title: t('Size'),
      sort: (object) => (hasContent(object) ? object.size : null),
      kind: 'number',
      cell: (object) => hasContent(object) && formatBytes(object.size),
    },
    {
      title: t('Actions'),
      kind: 'actions',
      cell: (object) =>
        canDelete(object) && (
          <div className="row">
            {hasContent(object) && (
              <IconButton
                label={t('Presigned link')}
                icon={Link2}
                onPress={() => setOpen({ dialog: 'link', object })}
              />
            )}
            <Menu
              trigger={
                <IconButton
                  label={t('Actions for {name}', { name: displayName(object.key) })}
                  icon={Ellipsis}
                />
              }
            >
              {hasContent(object) && (
                <>
                  <MenuItem icon={Eye} onAction={() => setOpen({ dialog: 'preview', object })}>
                    {t('Preview')}
                  </MenuItem>
                  <MenuItem
                    icon={Download}
                    onAction={() => startDownload(downloadUrl(bucket.name, object), fileNameOf(object))}
                  >
                    {t('Download')}
                  </MenuItem>
                  <MenuItem icon={Info} onAction={() => setOpen({ dialog: 'details', object })}>
                    {t('Details')}
                  </MenuItem>
                </>
              )}
              <MenuItem icon={Trash2} danger onAction={() => setDeleting([object])}>
                {t('Delete')}
              </MenuItem>
            </Menu>
          </div>
        ),
    },
  ];
  return (
    <>
      <div className="section-header">
        <SearchField label={t('Name starts with')} value={typed} onChange={setTyped} />
        <Checkbox isSelected={versions} onChange={onVersions}>
          {t('Show versions')}
        </Checkbox>
        <UploadButton bucket={bucket} folder={folder} />
      </div>
      <ObjectUploads bucket={bucket} />
      {deletable.length > 0 && (
        <div className="row wrap">
          <Checkbox
            isSelected={selected.length === deletable.length}
            isIndeterminate={selected.length > 0 && selected.length < deletable.length}
            onChange={(on) => select(on ? deletable : [])}
          >
            {t('Select all on this page')}
          </Checkbox>
          {selected.length > 0 && (
            <Button icon={Trash2} onPress={() => setDeleting(selected)}>
              {t('Delete {count, number} selected', { count: selected.length })}
            </Button>
          )}
        </div>
      )}
      <ServerTable
        label={t('Objects')}
        columns={columns}
        list={list}
        rowKey={idOf}
        empty={typed ? t('No name starts with this text.') : t('There are no objects here.')}
      />
      {open?.dialog === 'link' && <PresignDialog bucket={bucket} object={open.object} onClose={onClose} />}
      {open?.dialog === 'details' && <ObjectDetails bucket={bucket} object={open.object} onClose={onClose} />}
      {open?.dialog === 'preview' && (
        <Suspense>
          <ObjectPreview bucket={bucket} object={open.object} onClose={onClose} />
        </Suspense>
      )}
      {deleting && (
        <DeleteObjects
          bucket={bucket}
          objects={deleting}
          onClose={() => {
            setDeleting(undefined);
            select([]);
          }}
        />
      )}
    </>
  );
}

export function ObjectBrowser({ bucket }: { bucket: Bucket }) {
  const folder = useLocation().searchParams.get('prefix') ?? '';
  const [versions, setVersions] = useState(false);
  if (!useCanChange()) return <Notice>{t('A read-only administrator cannot browse objects.')}</Notice>;
  return (
    <ObjectDropZone bucket={bucket} folder={folder}>
      <FolderPath bucket={bucket} folder={folder} />
      <Listing key={folder} bucket={bucket} folder={folder} versions={versions} onVersions={setVersions} />
      <p className="muted small">
        {t('Drop files here to upload them. The audit log records each listing, link, download and change.')}
      </p>
    </ObjectDropZone>
  );
}
