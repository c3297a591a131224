// The parts of a user's page that show other ways into the account, and what the user gave to others.
import { groupSubject, type AdminSchemas } from '../../../api';
import { formatDateTime } from '../../../lib/format';
import { ListTable, Loaded, Section, Table, useAdminQuery, type Column } from '../shared';
import { IamName } from './IamPage';
import { KeyTable } from './keys';
import { LinkTable } from './LinksPage';
import type { IamEntry, User } from './model';
import { Issuer, OwnerLink } from './parts';
import { ReceivedShares, ShareTable } from './shares';

type Pending = AdminSchemas['PendingCredential'];

interface IamRow {
  kind: 'users' | 'roles';
  entry: IamEntry;
}

const useAccess = (user: string) => useAdminQuery('/v1/users/{user}/access', { path: { user } });

const KIND: Column<Pending> = {
  title: 'Kind',
  cell: ({ kind }) => (kind === 'pairing_code' ? 'Pairing code' : 'Invitation or password link'),
};
const EXPIRES: Column<Pending> = { title: 'Expires', cell: ({ expires_ms }) => formatDateTime(expires_ms) };
const PENDING_COLUMNS: Column<Pending>[] = [
  KIND,
  { title: 'Created by', cell: ({ issuer }) => <Issuer issuer={issuer} /> },
  EXPIRES,
];
const ISSUED_COLUMNS: Column<Pending>[] = [
  KIND,
  { title: 'For', cell: ({ user }) => <OwnerLink owner={user} /> },
  EXPIRES,
];
const pendingKey = ({ kind, user }: Pending) => `${kind}/${user}`;

const IAM_COLUMNS: Column<IamRow>[] = [
  { title: 'Name', cell: (row) => <IamName {...row} /> },
  { title: 'Kind', cell: ({ kind }) => (kind === 'users' ? 'IAM user' : 'IAM role') },
];

export function UserAccess({ user }: { user: User }) {
  const query = useAccess(user.name);
  return (
    <>
      <Loaded query={query} rows={1}>
        {({ pending, iam_users, iam_roles }) => (
          <>
            {pending.length > 0 && (
              <Section
                title="Unused links and codes"
                description="Whoever has one can get into this account. “Sign out everywhere” ends them."
              >
                <Table
                  label="Unused links and codes"
                  columns={PENDING_COLUMNS}
                  rows={pending}
                  rowKey={pendingKey}
                  empty=""
                />
              </Section>
            )}
            {iam_users.length + iam_roles.length > 0 && (
              <Section
                title="IAM users and roles"
                description="They can use this account’s buckets as far as their policies allow."
              >
                <ListTable<IamRow>
                  label="IAM users and roles"
                  columns={IAM_COLUMNS}
                  rows={[
                    ...iam_users.map((entry) => ({ kind: 'users' as const, entry })),
                    ...iam_roles.map((entry) => ({ kind: 'roles' as const, entry })),
                  ]}
                  rowKey={({ entry }) => entry.arn}
                  empty=""
                />
              </Section>
            )}
          </>
        )}
      </Loaded>
      <Section
        title="Shared with this user"
        description="By name, or through a group. Members also have their groups’ team spaces."
      >
        <ReceivedShares
          guests={[user.name, ...user.groups.map(groupSubject)]}
          empty="Nothing is shared with this user."
        />
      </Section>
    </>
  );
}

export function UserGrants({ name }: { name: string }) {
  const access = useAccess(name).data;
  return (
    <Section title="Given to others" description="Disabling a user suspends their shares and links.">
      <h3>Shares</h3>
      <ShareTable label="Given shares" filter={{ issuer: name }} empty="This user has shared nothing." />
      <h3>Public links</h3>
      <LinkTable filter={{ creator: name }} empty="This user has no public links." />
      {!!access?.issued.length && (
        <>
          <h3>Invitations and codes</h3>
          <ListTable
            label="Invitations and codes"
            columns={ISSUED_COLUMNS}
            rows={access.issued}
            rowKey={pendingKey}
            empty=""
          />
        </>
      )}
      {!!access?.issued_keys.length && (
        <>
          <div>
            <h3>S3 keys created for others</h3>
            <p className="muted small">
              This user has seen their secrets. They keep working when this user leaves.
            </p>
          </div>
          <KeyTable label="S3 keys created for others" keys={access.issued_keys} empty="" showAccount />
        </>
      )}
      {access?.download_links_expire_ms != null && (
        <div>
          <h3>Download links from the console</h3>
          <p className="muted small">
            The last one expires on {formatDateTime(access.download_links_expire_ms)}. “Sign out everywhere”
            ends them.
          </p>
        </div>
      )}
    </Section>
  );
}
