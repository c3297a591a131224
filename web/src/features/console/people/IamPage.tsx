import { Link } from 'react-aria-components';
import { formatNumber } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { navigate, useLocation } from '../../../lib/router';
import { Name, Page, Tabs } from '../../../ui';
import { adminQuery, PagedTable, Status, type Column } from '../shared';
import { IamEntryPage } from './IamEntryPage';
import { IAM_KINDS, iamUrl, type IamEntry, type IamKind } from './model';
import { OwnerLink } from './parts';

export function IamName({ kind, entry }: { kind: IamKind; entry: IamEntry }) {
  return (
    <div className="row wrap">
      <Link href={iamUrl(kind, entry.id)}>
        <Name>{entry.name}</Name>
      </Link>
      {entry.disabled && <Status tone="warning">{t('Disabled')}</Status>}
    </div>
  );
}

const count = (title: string, of: (entry: IamEntry) => number): Column<IamEntry> => ({
  title,
  kind: 'number',
  desktopOnly: true,
  sort: of,
  cell: (entry) => formatNumber(of(entry)),
});

const POLICIES = count(
  t('Policies'),
  ({ policies, attached }) => Object.keys(policies).length + attached.length,
);

const COLUMNS: Record<IamKind, Column<IamEntry>[]> = {
  users: [
    {
      title: t('Groups'),
      cell: ({ groups }) => <Name className="people-groups">{groups.join(', ')}</Name>,
      desktopOnly: true,
    },
    POLICIES,
    count(t('Keys'), ({ access_keys }) => access_keys.length),
  ],
  groups: [count(t('Members'), ({ members }) => members.length), POLICIES],
  roles: [POLICIES],
  policies: [],
};

function IamList({ kind: { id: kind, plural, search, empty } }: { kind: (typeof IAM_KINDS)[number] }) {
  return (
    <PagedTable
      label={plural}
      query={(query) => adminQuery('/v1/iam/{kind}', { path: { kind }, query })}
      searchLabel={search}
      columns={[
        {
          title: t('Name'),
          sort: ({ name }) => name,
          cell: (entry) => <IamName kind={kind} entry={entry} />,
        },
        { title: t('Account'), sort: ({ owner }) => owner, cell: ({ owner }) => <OwnerLink owner={owner} /> },
        ...COLUMNS[kind],
      ]}
      rowKey={({ id }: IamEntry) => id}
      empty={empty}
    />
  );
}

export function IamPage() {
  const params = useLocation().searchParams;
  const kind = IAM_KINDS.find(({ id }) => id === params.get('kind')) ?? IAM_KINDS[0];
  const entry = params.get('id');
  if (entry) return <IamEntryPage key={entry} kind={kind} id={entry} />;
  return (
    <Page
      title={t('IAM')}
      description={t(
        'Identities inside an account, created with the IAM API or imported from another S3 store. They can use only S3.',
      )}
    >
      <Tabs
        label={t('Kinds of IAM entries')}
        tabs={IAM_KINDS.map((each) => ({
          id: each.id,
          label: each.label,
          content: <IamList key={each.id} kind={each} />,
        }))}
        selected={kind.id}
        onChange={(id) => navigate(iamUrl(id), { replace: true })}
      />
    </Page>
  );
}
