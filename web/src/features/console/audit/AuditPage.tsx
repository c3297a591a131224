import { useMutation } from '@tanstack/react-query';
import { Download } from 'lucide-react';
import { useState } from 'react';
import type { AdminSchemas } from '../../../api';
import { formatDuration } from '../../../lib/format';
import { useDebounced } from '../../../lib/hooks';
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
    title: 'Actor',
    cell: (entry) => (
      <>
        <Name>{entry.actor}</Name>
        <Name className="muted small">{entry.source}</Name>
      </>
    ),
  },
  {
    title: 'Action',
    cell: (entry) => (
      <code>
        <Name>{entry.action}</Name>
      </code>
    ),
  },
  { title: 'Details', cell: (entry) => <Details entry={entry} /> },
  {
    title: 'Result',
    cell: ({ error }) =>
      error == null ? <Status tone="accent">OK</Status> : <Status tone="danger">Failed</Status>,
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
      title="Audit log"
      description={`Who changed what, newest first.${retention ? ` Entries are kept for up to ${formatDuration(retention.max_age_seconds)}.` : ''}`}
      actions={
        <Button
          icon={Download}
          isPending={download.isPending}
          onPress={() => download.mutate(toFilter(fields))}
        >
          Export CSV
        </Button>
      }
    >
      <div className="audit-filters" role="search" aria-label="Filters">
        <TextField label="Actor" placeholder="alice" {...bind('actor')} />
        <TextField label="Action" placeholder="bucket, or bucket.create" {...bind('action')} />
        <TextField label="From" type="datetime-local" {...bind('since')} />
        <TextField label="Before" type="datetime-local" {...bind('until')} />
      </div>
      <Loaded query={page} rows={6}>
        {({ entries, next }) => (
          <div className="audit-log">
            <Table
              label="Audit log"
              columns={COLUMNS}
              rows={entries}
              rowKey={(entry) => String(entry.number)}
              empty={
                next == null
                  ? 'No entries match. A filter must be a whole name.'
                  : 'No matches so far. The search continues on the next page.'
              }
            />
          </div>
        )}
      </Loaded>
      <Pager paging={paging} next={page.data?.next?.toString()} isLoading={page.isPending} />
    </Page>
  );
}
