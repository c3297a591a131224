import { useQuery } from '@tanstack/react-query';
import { Search } from 'lucide-react';
import { useId, useState } from 'react';
import { Form } from 'react-aria-components';
import { unwrap, type AdminSchemas } from '../../../api';
import { formatBytes, formatDuration } from '../../../lib/format';
import { joinPath } from '../../../lib/paths';
import { useLocation } from '../../../lib/router';
import { Button, ErrorNotice, Name, Notice, Page, TextField } from '../../../ui';
import {
  admin,
  DialogButton,
  Loaded,
  Pager,
  Status,
  Table,
  useAdminQuery,
  useCanChange,
  useCursors,
  type Column,
} from '../shared';
import { RetentionDialog } from './FileLogRetention';
import { TIME_COLUMN, toMs } from './time';
import './audit.css';

type Entry = AdminSchemas['FileLogEntry'];
type Filter = AdminSchemas['FileLogQuery'];

const VIA: Record<string, string> = { web: 'Web app', webdav: 'WebDAV', sync: 'Sync', link: 'Public link' };
const ACTIONS: Record<string, string> = {
  read: 'Read',
  copy: 'Copied',
  write: 'Wrote',
  move: 'Moved',
  delete: 'Deleted',
  restore: 'Restored',
  purge: 'Purged',
};

const COLUMNS: Column<Entry>[] = [
  TIME_COLUMN,
  {
    title: 'Who',
    cell: ({ user, via, source }) => (
      <>
        <Name>{via === 'link' ? `Visitor of ${user}’s link` : user}</Name>
        <Name className="muted small">{source}</Name>
      </>
    ),
  },
  {
    title: 'Through',
    cell: ({ via, credential, credential_name }) => (
      <div title={credential}>
        {VIA[via] ?? via}
        <Name className="muted small audit-credential">{credential_name || credential}</Name>
      </div>
    ),
  },
  {
    title: 'File or folder',
    cell: ({ bucket, path, to }) => (
      <>
        <Name className="people-path">{joinPath(bucket, path)}</Name>
        {to != null && <Name className="people-path muted small">{`to ${joinPath(bucket, to)}`}</Name>}
      </>
    ),
  },
  {
    title: 'Action',
    cell: ({ action, confirmed }) => (
      <div className="row wrap">
        {ACTIONS[action] ?? action}
        {!confirmed && <Status tone="warning">Unconfirmed</Status>}
      </div>
    ),
  },
];

function Results({ filter }: { filter: Filter }) {
  const paging = useCursors('');
  const body = {
    ...filter,
    before: paging.cursor === undefined ? undefined : Number(paging.cursor),
    limit: 50,
  };
  // Each search makes an audit entry, so it is not repeated in the background.
  const page = useQuery({
    queryKey: ['file-log', useId(), body],
    queryFn: () => unwrap(admin.POST('/v1/file-log/search', { body })),
    staleTime: Infinity,
  });
  return (
    <>
      <Loaded query={page} rows={6}>
        {({ entries, next }) => (
          <div className="audit-log">
            <Table
              label="File log"
              columns={COLUMNS}
              rows={entries}
              rowKey={(_, index) => String(index)}
              empty={
                next == null
                  ? 'No entries match. A filter must be a whole name. New entries take a few seconds to appear.'
                  : 'No matches so far. The search continues on the next page.'
              }
            />
          </div>
        )}
      </Loaded>
      {page.data?.entries.some(({ confirmed }) => !confirmed) && (
        <p className="muted small">
          Unconfirmed: the request was interrupted, so the change may or may not have been made.
        </p>
      )}
      <Pager paging={paging} next={page.data?.next?.toString()} isLoading={page.isPending} />
    </>
  );
}

function Lookup() {
  const user = useLocation().searchParams.get('user') ?? '';
  const [fields, setFields] = useState({ user, bucket: '', path: '', since: '', until: '' });
  const [search, setSearch] = useState<{ number: number; filter: Filter }>();
  const bind = (name: keyof typeof fields) => ({
    value: fields[name],
    onChange: (value: string) => setFields({ ...fields, [name]: value }),
  });
  const filter = {
    user: fields.user.trim() || undefined,
    bucket: fields.bucket.trim() || undefined,
    path: fields.path || undefined,
    since_ms: toMs(fields.since),
    until_ms: toMs(fields.until),
  };
  return (
    <>
      <Form
        className="stack"
        role="search"
        aria-label="Filters"
        onSubmit={(event) => {
          event.preventDefault();
          setSearch({ number: (search?.number ?? 0) + 1, filter });
        }}
      >
        <div className="audit-filters audit-file-filters">
          <TextField label="User" placeholder="Anyone" {...bind('user')} />
          <TextField label="Space or bucket" placeholder="Any" {...bind('bucket')} />
          <TextField label="File or folder" placeholder="reports/budget.xlsx" {...bind('path')} />
          <TextField label="From" type="datetime-local" {...bind('since')} />
          <TextField label="Before" type="datetime-local" {...bind('until')} />
        </div>
        <div className="row wrap">
          <Button type="submit" variant="primary" icon={Search}>
            Search
          </Button>
          <span className="muted small">The audit log records each search.</span>
        </div>
      </Form>
      {search && <Results key={search.number} filter={search.filter} />}
    </>
  );
}

export function FileLogPage() {
  const { data: settings, error } = useAdminQuery('/v1/file-log', {});
  const canSearch = useCanChange();
  const age = settings?.max_age_seconds
    ? `for up to ${formatDuration(settings.max_age_seconds)}`
    : 'at any age';
  const kept = settings
    ? ` Entries are kept ${age}, and use ${formatBytes(settings.bytes)} of ${formatBytes(settings.max_bytes)}.`
    : '';
  return (
    <Page
      title="File log"
      description={`Who read or changed files through the web app, WebDAV, sync and links. S3 requests are not in it.${kept}`}
      actions={
        settings && (
          <DialogButton dialog={(onClose) => <RetentionDialog settings={settings} onClose={onClose} />}>
            Change retention
          </DialogButton>
        )
      }
    >
      <ErrorNotice error={error} />
      {settings?.enabled === false && (
        <Notice tone="warning">The file log is turned off. It has only earlier entries.</Notice>
      )}
      {canSearch ? (
        <Lookup />
      ) : (
        <Notice>The entries name users’ files, so a read-only administrator cannot search them.</Notice>
      )}
    </Page>
  );
}
