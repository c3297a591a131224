import type { AdminSchemas } from '../../../api';
import { formatDuration, formatNumber } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { displayName, Notice } from '../../../ui';
import { Loaded, Section, ServerMessage, Status, Table, useAdminQuery, type Column } from '../shared';
import type { Bucket } from './bucket';

type Backlog = AdminSchemas['BucketBacklog'];

/** The ID that the server gives a rule without one. It tells a person nothing. */
const GENERATED_ID = /^[0-9a-f]{32}$/;

function stateOf({ cause, delayed, waiting }: Backlog) {
  if (cause) return <Status tone="danger">{t('Failing')}</Status>;
  if (delayed) return <Status tone="warning">{t('Slow')}</Status>;
  return <Status tone="accent">{waiting > 0 ? t('Sending') : t('Up to date')}</Status>;
}

const COLUMNS: Column<Backlog>[] = [
  {
    title: t('Target'),
    cell: ({ target, rule }) => (
      <div className="rule-text">
        {displayName(target)}
        {rule && !GENERATED_ID.test(rule) && <p className="muted small">{displayName(rule)}</p>}
      </div>
    ),
  },
  { title: t('State'), cell: stateOf },
  { title: t('Waiting changes'), kind: 'number', cell: ({ waiting }) => formatNumber(waiting) },
  {
    title: t('Longest wait'),
    kind: 'number',
    desktopOnly: true,
    cell: ({ oldest_s }) => (oldest_s == null ? '–' : formatDuration(oldest_s)),
  },
];

/** The changes that each of the bucket's targets has not received yet. */
export function Backlogs({ bucket, kind }: { bucket: Bucket; kind: 'replication' | 'events' }) {
  const query = useAdminQuery(
    '/v1/buckets/{bucket}/backlogs',
    { path: { bucket: bucket.name } },
    { refreshMs: 5000 },
  );
  const own = query.data?.filter((backlog) => backlog.kind === kind) ?? [];
  return (
    <Section
      title={t('Backlog')}
      description={t('Waiting changes include those that a rule’s filter will skip.')}
    >
      <Loaded query={query} rows={1}>
        {() => (
          <Table
            label={t('Backlog')}
            columns={COLUMNS}
            rows={own}
            rowKey={(_, index) => String(index)}
            empty={t('No rule is enabled.')}
          />
        )}
      </Loaded>
      {own.map(
        ({ target, cause }, index) =>
          cause && (
            <Notice key={index} tone="warning">
              {t('Delivery to {target} fails.', { target: displayName(target) })}{' '}
              <ServerMessage>{cause}</ServerMessage>
            </Notice>
          ),
      )}
    </Section>
  );
}
