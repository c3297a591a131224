import { Link } from 'react-aria-components';
import type { AdminSchemas } from '../../../api';
import { formatBytes } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { routes } from '../../../lib/router';
import { Name } from '../../../ui';
import { Loaded, Pager, Section, Status, Table, useAdminQuery, useCursors, type Column } from '../shared';

type Damaged = AdminSchemas['DamagedObject'];

const COLUMNS: Column<Damaged>[] = [
  { title: t('Object'), cell: (object) => <Name>{object.key}</Name> },
  {
    title: t('Bucket'),
    cell: ({ bucket }) => (
      <Link href={routes.bucket(bucket)}>
        <Name>{bucket}</Name>
      </Link>
    ),
  },
  {
    title: t('Version'),
    desktopOnly: true,
    cell: (object) => (object.latest ? t('Latest') : <code>{object.version_id}</code>),
  },
  {
    title: t('State'),
    cell: ({ state }) =>
      state === 'lost' ? (
        <Status tone="danger">{t('Lost')}</Status>
      ) : (
        <Status tone="warning">{t('Unavailable')}</Status>
      ),
  },
  {
    title: t('Unreadable'),
    kind: 'number',
    desktopOnly: true,
    cell: (object) =>
      t('{part} of {total}', { part: formatBytes(object.unreadable_bytes), total: formatBytes(object.size) }),
  },
];

export function DamagedObjects() {
  const paging = useCursors('');
  const page = useAdminQuery(
    '/v1/objects/damaged',
    { query: { limit: 50, after: paging.cursor } },
    { refreshMs: 5000 },
  );
  return (
    <Section
      title={t('Damaged objects')}
      description={t(
        'An unavailable object returns with its disks. A lost one must be restored from a backup.',
      )}
    >
      <Loaded query={page} rows={1}>
        {({ objects, next }) => (
          <Table
            label={t('Damaged objects')}
            columns={COLUMNS}
            rows={objects}
            rowKey={(object) => `${object.bucket}/${object.key}/${object.version_id}`}
            empty={
              next
                ? t('None found so far. The search continues on the next page.')
                : paging.cursor
                  ? t('No more damaged objects.')
                  : t('No object is damaged.')
            }
          />
        )}
      </Loaded>
      <Pager paging={paging} next={page.data?.next} isLoading={page.isPending} />
    </Section>
  );
}
