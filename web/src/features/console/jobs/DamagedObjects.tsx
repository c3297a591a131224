import { Link } from 'react-aria-components';
import type { AdminSchemas } from '../../../api';
import { formatBytes } from '../../../lib/format';
import { routes } from '../../../lib/router';
import { Name } from '../../../ui';
import { Loaded, Pager, Section, Status, Table, useAdminQuery, useCursors, type Column } from '../shared';

type Damaged = AdminSchemas['DamagedObject'];

const COLUMNS: Column<Damaged>[] = [
  { title: 'Object', cell: (object) => <Name>{object.key}</Name> },
  {
    title: 'Bucket',
    cell: ({ bucket }) => (
      <Link href={routes.bucket(bucket)}>
        <Name>{bucket}</Name>
      </Link>
    ),
  },
  {
    title: 'Version',
    desktopOnly: true,
    cell: (object) => (object.latest ? 'Latest' : <code>{object.version_id}</code>),
  },
  {
    title: 'State',
    cell: ({ state }) =>
      state === 'lost' ? <Status tone="danger">Lost</Status> : <Status tone="warning">Unavailable</Status>,
  },
  {
    title: 'Unreadable',
    kind: 'number',
    desktopOnly: true,
    cell: (object) => `${formatBytes(object.unreadable_bytes)} of ${formatBytes(object.size)}`,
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
      title="Damaged objects"
      description="An unavailable object returns with its disks. A lost one must be restored from a backup."
    >
      <Loaded query={page} rows={1}>
        {({ objects, next }) => (
          <Table
            label="Damaged objects"
            columns={COLUMNS}
            rows={objects}
            rowKey={(object) => `${object.bucket}/${object.key}/${object.version_id}`}
            empty={
              next
                ? 'None found so far. The search continues on the next page.'
                : paging.cursor
                  ? 'No more damaged objects.'
                  : 'No object is damaged.'
            }
          />
        )}
      </Loaded>
      <Pager paging={paging} next={page.data?.next} isLoading={page.isPending} />
    </Section>
  );
}
