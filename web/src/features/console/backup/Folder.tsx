// The path and the entries of one folder in the backup. An empty `bucket` is the list of buckets.
import { ArchiveRestore } from 'lucide-react';
import { Fragment } from 'react';
import { Link } from 'react-aria-components';
import type { AdminSchemas } from '../../../api';
import { formatBytes, formatDateTime } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { displayName, FileIcon, IconButton, Name } from '../../../ui';
import { Table, type Column } from '../shared';

type Entry = AdminSchemas['BackupEntry'];

interface FolderProps {
  bucket: string;
  folder: string;
  onOpen: (bucket: string, folder: string) => void;
}

export function FolderLink({ name, onPress }: { name: string; onPress: () => void }) {
  return (
    <Link className="backup-link" onPress={onPress}>
      <Name>{name || t('(no name)')}</Name>
    </Link>
  );
}

export function FolderPath({ bucket, folder, onOpen }: FolderProps) {
  const names = bucket ? [bucket, ...folder.split('/').slice(0, -1)] : [];
  return (
    <nav className="object-path" aria-label={t('Folder')}>
      <FolderLink name={t('Buckets')} onPress={() => onOpen('', '')} />
      {names.map((name, index) => (
        <Fragment key={index}>
          <span className="muted" aria-hidden>
            /
          </span>
          <FolderLink
            name={name}
            onPress={() => onOpen(bucket, [...names.slice(1, index + 1), ''].join('/'))}
          />
        </Fragment>
      ))}
    </nav>
  );
}

interface EntriesProps extends FolderProps {
  entries: Entry[];
  onRestore: (path: string) => void;
}

export function Entries({ bucket, folder, entries, onOpen, onRestore }: EntriesProps) {
  // The slash tells a folder from a file of the same name.
  const pathOf = ({ name, bytes }: Entry) => folder + name + (bytes == null ? '/' : '');
  const open = (entry: Entry) => (bucket ? onOpen(bucket, pathOf(entry)) : onOpen(entry.name, ''));
  const columns: Column<Entry>[] = [
    {
      title: t('Name'),
      cell: (entry) => (
        <div className="object-name">
          <FileIcon name={entry.name} kind={entry.bytes == null ? 'folder' : 'file'} size={20} />
          {entry.bytes == null ? (
            <FolderLink name={entry.name} onPress={() => open(entry)} />
          ) : (
            <Name>{entry.name}</Name>
          )}
        </div>
      ),
    },
    {
      title: t('Modified'),
      desktopOnly: true,
      cell: ({ modified_ms }) => modified_ms != null && formatDateTime(modified_ms),
    },
    { title: t('Size'), kind: 'number', cell: ({ bytes }) => bytes != null && formatBytes(bytes) },
    {
      title: t('Actions'),
      kind: 'actions',
      cell: (entry) => (
        <IconButton
          label={t('Restore {name}', { name: displayName(entry.name) })}
          icon={ArchiveRestore}
          onPress={() => onRestore(pathOf(entry))}
        />
      ),
    },
  ];
  return (
    <div className="backup-entries">
      <Table
        label={bucket ? t('Files') : t('Buckets')}
        columns={bucket ? columns : columns.slice(0, 1)}
        rows={entries}
        rowKey={pathOf}
        empty={t('The backup has nothing here at this time.')}
      />
    </div>
  );
}
