import { useQuery } from '@tanstack/react-query';
import { Search } from 'lucide-react';
import { useId, useState } from 'react';
import { Form } from 'react-aria-components';
import { unwrap, type AdminSchemas } from '../../../api';
import { formatBytes, formatDuration } from '../../../lib/format';
import { t } from '../../../lib/i18n';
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

const VIA: Record<string, string> = {
  web: t('Web app'),
  webdav: 'WebDAV',
  sync: t('Sync'),
  link: t('Public link'),
};
const ACTIONS: Record<string, string> = {
  read: t('Read'),
  copy: t('Copied'),
  write: t('Wrote'),
  move: t('Moved'),
  delete: t('Deleted'),
  restore: t('Restored'),
  purge: t('Purged'),
};

const COLUMNS: Column<Entry>[] = [
  TIME_COLUMN,
  {
    title: t('Who'),
    cell: ({ user, via, source }) => (
      <>
        <Name>{via === 'link' ? t('Visitor of {user}’s link', { user }) : user}</Name>
        <Name className="muted small">{source}</Name>
      </>
    ),
  },
  {
    title: t('Through'),
    cell: ({ via, credential, credential_name }) => (
      <div title={credential}>
        {VIA[via] ?? via}
        <Name className="muted small audit-credential">{credential_name || credential}</Name>
      </div>
    ),
  },
  {
    title: t('File or folder'),
    cell: ({ bucket, path, to }) => (
      <>
        <Name className="people-path">{joinPath(bucket, path)}</Name>
        {to != null && (
          <Name className="people-path muted small">{t('to {path}', { path: joinPath(bucket, to) })}</Name>
        )}
      </>
    ),
  },
  {
    title: t('Action'),
    cell: ({ action, confirmed }) => (
      <div className="row wrap">
        {ACTIONS[action] ?? action}
        {!confirmed && <Status tone="warning">{t('Unconfirmed')}</Status>}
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
              label={t('File log')}
              columns={COLUMNS}
              rows={entries}
              rowKey={(_, index) => String(index)}
              empty={
                next == null
                  ? t(
                      'No entries match. A filter must be a whole name. New entries take a few seconds to appear.',
                    )
                  : t('No matches so far. The search continues on the next page.')
              }
            />
          </div>
        )}
      </Loaded>
      {page.data?.entries.some(({ confirmed }) => !confirmed) && (
        <p className="muted small">
          {t('Unconfirmed: the request was interrupted, so the change may or may not have been made.')}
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
        aria-label={t('Filters')}
        onSubmit={(event) => {
          event.preventDefault();
          setSearch({ number: (search?.number ?? 0) + 1, filter });
        }}
      >
        <div className="audit-filters audit-file-filters">
          <TextField label={t('User')} placeholder={t('Anyone')} {...bind('user')} />
          <TextField label={t('Space or bucket')} placeholder={t('Any')} {...bind('bucket')} />
          <TextField label={t('File or folder')} placeholder={t('reports/budget.xlsx')} {...bind('path')} />
          <TextField label={t('From')} type="datetime-local" {...bind('since')} />
          <TextField label={t('Before')} type="datetime-local" {...bind('until')} />
        </div>
        <div className="row wrap">
          <Button type="submit" variant="primary" icon={Search}>
            {t('Search')}
          </Button>
          <span className="muted small">{t('The audit log records each search.')}</span>
        </div>
      </Form>
      {search && <Results key={search.number} filter={search.filter} />}
    </>
  );
}

function retentionText({ max_age_seconds: age, bytes, max_bytes }: AdminSchemas['FileLogSettings']): string {
  const values = { duration: formatDuration(age), used: formatBytes(bytes), total: formatBytes(max_bytes) };
  return age > 0
    ? t('Entries are kept for up to {duration}, and use {used} of {total}.', values)
    : t('Entries are kept at any age, and use {used} of {total}.', values);
}

export function FileLogPage() {
  const { data: settings, error } = useAdminQuery('/v1/file-log', {});
  const canSearch = useCanChange();
  const about = t(
    'Who read or changed files through the web app, WebDAV, sync and links. S3 requests are not in it.',
  );
  return (
    <Page
      title={t('File log')}
      description={settings ? `${about} ${retentionText(settings)}` : about}
      actions={
        settings && (
          <DialogButton dialog={(onClose) => <RetentionDialog settings={settings} onClose={onClose} />}>
            {t('Change retention')}
          </DialogButton>
        )
      }
    >
      <ErrorNotice error={error} />
      {settings?.enabled === false && (
        <Notice tone="warning">{t('The file log is turned off. It has only earlier entries.')}</Notice>
      )}
      {canSearch ? (
        <Lookup />
      ) : (
        <Notice>
          {t('The entries name users’ files, so a read-only administrator cannot search them.')}
        </Notice>
      )}
    </Page>
  );
}
