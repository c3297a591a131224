import { useState } from 'react';
import type { AdminSchemas } from '../../../api';
import { formatBytes, formatNumber } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { displayName, Name, Notice, Select } from '../../../ui';
import { direction } from '../figures';
import { Loaded, Section, Table, useAdminQuery, type Column } from '../shared';

type Row = AdminSchemas['LoadRow'];
type Order = 'requests' | 'bytes';

const ROWS = 5;

const ORDERS: { value: Order; label: string }[] = [
  { value: 'requests', label: t('By requests') },
  { value: 'bytes', label: t('By bytes') },
];

const LISTS = [
  ['buckets', t('Busiest buckets'), t('Bucket')],
  ['users', t('Busiest users'), t('User')],
  ['keys', t('Busiest access keys'), t('Access key')],
] as const;

const FIGURES = [
  ['requests', t('Requests'), 'requests'],
  ['errors', t('Errors'), 'requests'],
  ['throttled', t('Throttled'), 'requests'],
  ['bytes_in', direction('in'), 'bytes'],
  ['bytes_out', direction('out'), 'bytes'],
] as const;

/** A phone has room only for the figures in the unit of the order. */
function columns(subject: string, by: Order): Column<Row>[] {
  return [
    {
      title: subject,
      cell: ({ name, user }) => (
        <>
          <Name>{name}</Name>
          {user && <Name className="muted small">{user}</Name>}
        </>
      ),
    },
    ...FIGURES.map(([field, title, unit]): Column<Row> => {
      const format = unit === 'bytes' ? formatBytes : formatNumber;
      return { title, kind: 'number', desktopOnly: unit !== by, cell: (row) => format(row[field]) };
    }),
  ];
}

function Lists({ top, by }: { top: AdminSchemas['TopShown']; by: Order }) {
  const lists = LISTS.filter(([list]) => top[list].length > 0);
  return (
    <div className="stack busiest">
      {top.silent.length > 0 && (
        <Notice tone="warning">
          {t('The figures leave out gateways that did not answer: {hosts}', {
            hosts: top.silent.map(({ host }) => displayName(host)).join(', '),
          })}
        </Notice>
      )}
      {lists.length === 0 && (
        <p className="table-empty muted">{t('No bucket, user or key had requests in the last minute.')}</p>
      )}
      {lists.map(([list, label, subject]) => (
        <Table
          key={list}
          label={label}
          columns={columns(subject, by)}
          rows={top[list]}
          rowKey={(row) => row.name}
          empty=""
        />
      ))}
    </div>
  );
}

export function Busiest() {
  const [by, setBy] = useState<Order>('requests');
  const query = useAdminQuery('/v1/top', { query: { by, limit: ROWS } }, { refreshMs: 15_000 });
  return (
    <Section
      title={t('Busiest in the last minute')}
      description={t('A request counts when it ends. Throttled means that a limit refused or slowed it.')}
      actions={<Select label={t('Sort by')} hideLabel value={by} options={ORDERS} onChange={setBy} />}
    >
      <Loaded query={query}>{(top) => <Lists top={top} by={by} />}</Loaded>
    </Section>
  );
}
