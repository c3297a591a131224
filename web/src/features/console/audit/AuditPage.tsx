import { useMutation } from '@tanstack/react-query';
import { Download } from 'lucide-react';
import { useState } from 'react';
import type { AdminSchemas } from '../../../api';
import { formatDuration } from '../../../lib/format';
import { useDebounced } from '../../../lib/hooks';
import { t } from '../../../lib/i18n';
import { queryString } from '../../../lib/query-string';
import { Button, displayName, Name, Page, TextField, toastError } from '../../../ui';
import { Loaded, Pager, Status, Table, useAdminQuery, useCursors, type Column } from '../shared';
import { exportCsv, type AuditFilter } from './export';
import { TIME_COLUMN, toMs } from './time';
import './audit.css';

type Entry = AdminSchemas['AuditEntryShown'];

function Details({ entry }: { entry: Entry }) {
  return (
    <div className="audit-details small">
      {Object.entries(entry.details)
        .filter(([, value]) => value !== '')
        .map(([name, value]) => (
          <span key={name}>
            <span className="muted">{displayName(name)}</span> <bdi>{displayName(value)}</bdi>
          </span>
        ))}
      {entry.error != null && <p className="field-error">{displayName(entry.error)}</p>}
    </div>
  );
}

const COLUMNS: Column<Entry>[] = [
  TIME_COLUMN,
  {
    title: t('Actor'),
    cell: (entry) => (
      <>
        <Name>{entry.actor}</Name>
        <Name className="muted small">{entry.source}</Name>
      </>
    ),
  },
  {
    title: t('Action'),
    cell: (entry) => (
      <code>
        <Name>{entry.action}</Name>
      </code>
    ),
  },
  { title: t('Details'), cell: (entry) => <Details entry={entry} /> },
  {
    title: t('Result'),
    cell: ({ error }) =>
      error == null ? <Status tone="accent">{t('OK')}</Status> : <Status tone="danger">{t('Failed')}</Status>,
  },
];

export function AuditPage() {
  const [fields, setFields] = useState({ actor: '', action: '', since: '', until: '' });
  const bind = (name: keyof typeof fields) => ({
    value: fields[name],
    onChange: (value: string) => setFields({ ...fields, [name]: value }),
  });
  const toFilter = ({ actor, action, since, until }: typeof fields): AuditFilter => ({
    actor: actor.trim() || undefined,
    action: action.trim() || undefined,
    since_ms: toMs(since),
    until_ms: toMs(until),
  });
  const filter = toFilter(useDebounced(fields));
  const paging = useCursors(queryString(filter));
  const before = paging.cursor === undefined ? undefined : Number(paging.cursor);
  const page = useAdminQuery('/v1/audit', { query: { ...filter, before, limit: 50 } });
  const retention = useAdminQuery('/v1/audit/retention', {}).data;
  const download = useMutation({ mutationFn: exportCsv, onError: toastError });
  return (
    <Page
      title={t('Audit log')}
      description={
        retention
          ? t('Who changed what, newest first. Entries are kept for up to {duration}.', {
              duration: formatDuration(retention.max_age_seconds),
            })
          : t('Who changed what, newest first.')
      }
      actions={
        <Button
          icon={Download}
          isPending={download.isPending}
          onPress={() => download.mutate(toFilter(fields))}
        >
          {t('Export CSV')}
        </Button>
      }
    >
      <div className="audit-filters" role="search" aria-label={t('Filters')}>
        <TextField label={t('Actor')} placeholder={t('alice')} {...bind('actor')} />
        <TextField label={t('Action')} placeholder={t('bucket, or bucket.create')} {...bind('action')} />
        <TextField label={t('From')} type="datetime-local" {...bind('since')} />
        <TextField label={t('Before')} type="datetime-local" {...bind('until')} />
      </div>
      <Loaded query={page} rows={6}>
        {({ entries, next }) => (
          <div className="audit-log">
            <Table
              label={t('Audit log')}
              columns={COLUMNS}
              rows={entries}
              rowKey={(entry) => String(entry.number)}
              empty={
                next == null
                  ? t('No entries match. A filter must be a whole name.')
                  : t('No matches so far. The search continues on the next page.')
              }
            />
          </div>
        )}
      </Loaded>
      <Pager paging={paging} next={page.data?.next?.toString()} isLoading={page.isPending} />
    </Page>
  );
}
