import { useQuery } from '@tanstack/react-query';
import { Link2 } from 'lucide-react';
import { Fragment, useState } from 'react';
import { Link } from 'react-aria-components';
import { unwrap, type AdminSchemas } from '../../../api';
import { formatBytes, formatDateTime } from '../../../lib/format';
import { useDebounced } from '../../../lib/hooks';
import { routes, useLocation } from '../../../lib/router';
import { Badge, Checkbox, FileIcon, IconButton, Name, Notice } from '../../../ui';
import { admin, Loaded, Pager, SearchField, Table, useCanChange, useCursors, type Column } from '../shared';
import type { Bucket } from './bucket';
import { PresignDialog } from './PresignDialog';

type StoredObject = AdminSchemas['ObjectShown'];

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
    <nav className="object-path" aria-label="Folder">
      <Link href={folderUrl(bucket, '')}>
        <Name>{bucket.name}</Name>
      </Link>
      {names.map((name, index) => (
        <Fragment key={index}>
          <span className="muted" aria-hidden>
            /
          </span>
          <Link href={folderUrl(bucket, `${names.slice(0, index + 1).join('/')}/`)}>
            <Name>{name || '(no name)'}</Name>
          </Link>
        </Fragment>
      ))}
    </nav>
  );
}

function ObjectName({ bucket, folder, object }: FolderProps & { object: StoredObject }) {
  const name = object.key.slice(folder.length) || '(folder marker)';
  return (
    <div className="object-name">
      <FileIcon name={name} kind={object.folder ? 'folder' : 'file'} size={20} />
      {object.folder ? (
        <Link href={folderUrl(bucket, object.key)}>
          <Name>{name}</Name>
        </Link>
      ) : (
        <Name>{name}</Name>
      )}
      {object.delete_marker && <Badge tone="warning">Delete marker</Badge>}
      {object.version_id != null && object.latest && <Badge tone="accent">Latest</Badge>}
    </div>
  );
}

function Listing({
  bucket,
  folder,
  versions,
  onVersions,
}: FolderProps & { versions: boolean; onVersions: (on: boolean) => void }) {
  const [typed, setTyped] = useState('');
  const [sharing, setSharing] = useState<StoredObject>();
  const prefix = folder + useDebounced(typed, 400);
  const paging = useCursors(`${String(versions)} ${prefix}`);
  const request = { prefix, versions, after: paging.cursor };
  // Each listing is an audit entry, so it is not repeated in the background.
  const page = useQuery({
    queryKey: ['objects', bucket.name, request],
    queryFn: () =>
      unwrap(
        admin.POST('/v1/buckets/{bucket}/list-objects', {
          params: { path: { bucket: bucket.name } },
          body: request,
        }),
      ),
    refetchOnWindowFocus: false,
    refetchOnReconnect: false,
  });
  const hasContent = (object: StoredObject) => !object.folder && !object.delete_marker;
  const version: Column<StoredObject> = {
    title: 'Version',
    desktopOnly: true,
    cell: (object) => <code>{object.version_id}</code>,
  };
  const columns: Column<StoredObject>[] = [
    { title: 'Name', cell: (object) => <ObjectName bucket={bucket} folder={folder} object={object} /> },
    ...(versions ? [version] : []),
    {
      title: 'Modified',
      desktopOnly: true,
      cell: (object) => !object.folder && formatDateTime(object.modified_ms),
    },
    { title: 'Size', kind: 'number', cell: (object) => hasContent(object) && formatBytes(object.size) },
    {
      title: 'Actions',
      kind: 'actions',
      cell: (object) =>
        hasContent(object) && (
          <IconButton label="Presigned link" icon={Link2} onPress={() => setSharing(object)} />
        ),
    },
  ];
  return (
    <>
      <div className="section-header">
        <SearchField label="Name starts with" value={typed} onChange={setTyped} />
        <Checkbox isSelected={versions} onChange={onVersions}>
          Show versions
        </Checkbox>
      </div>
      <Loaded query={page}>
        {({ objects }) => (
          <Table
            label="Objects"
            columns={columns}
            rows={objects}
            rowKey={(object) => `${object.version_id ?? ''} ${object.key}`}
            empty={typed ? 'No name starts with this text.' : 'There are no objects here.'}
          />
        )}
      </Loaded>
      <Pager paging={paging} next={page.data?.next} isLoading={page.isPending} />
      {sharing && <PresignDialog bucket={bucket} object={sharing} onClose={() => setSharing(undefined)} />}
    </>
  );
}

export function ObjectBrowser({ bucket }: { bucket: Bucket }) {
  const folder = useLocation().searchParams.get('prefix') ?? '';
  const [versions, setVersions] = useState(false);
  if (!useCanChange()) return <Notice>A read-only administrator cannot browse objects.</Notice>;
  return (
    <>
      <FolderPath bucket={bucket} folder={folder} />
      <Listing key={folder} bucket={bucket} folder={folder} versions={versions} onVersions={setVersions} />
      <p className="muted small">The audit log records each listing and each link.</p>
    </>
  );
}
