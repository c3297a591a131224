// The parts of a user's page that show other ways into the account, and what the user gave to others.
import { groupSubject, type AdminSchemas } from '../../../api';
import { formatDateTime } from '../../../lib/format';
import { t } from '../../../lib/i18n';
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
  title: t('Kind'),
  cell: ({ kind }) => (kind === 'pairing_code' ? t('Pairing code') : t('Invitation or password link')),
};
const EXPIRES: Column<Pending> = {
  title: t('Expires'),
  cell: ({ expires_ms }) => formatDateTime(expires_ms),
};
const PENDING_COLUMNS: Column<Pending>[] = [
  KIND,
  { title: t('Created by'), cell: ({ issuer }) => <Issuer issuer={issuer} /> },
  EXPIRES,
];
const ISSUED_COLUMNS: Column<Pending>[] = [
  KIND,
  { title: t('For'), cell: ({ user }) => <OwnerLink owner={user} /> },
  EXPIRES,
];
const pendingKey = ({ kind, user }: Pending) => `${kind}/${user}`;

const IAM_COLUMNS: Column<IamRow>[] = [
  { title: t('Name'), cell: (row) => <IamName {...row} /> },
  { title: t('Kind'), cell: ({ kind }) => (kind === 'users' ? t('IAM user') : t('IAM role')) },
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
                title={t('Unused links and codes')}
                description={t(
                  'Anyone who has one can get into this account. “Sign out everywhere” ends them.',
                )}
              >
                <Table
                  label={t('Unused links and codes')}
                  columns={PENDING_COLUMNS}
                  rows={pending}
                  rowKey={pendingKey}
                  empty=""
                />
              </Section>
            )}
            {iam_users.length + iam_roles.length > 0 && (
              <Section
                title={t('IAM users and roles')}
                description={t('They can use this account’s buckets as far as their policies allow.')}
              >
                <ListTable<IamRow>
                  label={t('IAM users and roles')}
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
        title={t('Shared with this user')}
        description={t('By name, or through a group. Members also have their groups’ team spaces.')}
      >
        <ReceivedShares
          guests={[user.name, ...user.groups.map(groupSubject)]}
          empty={t('Nothing is shared with this user.')}
        />
      </Section>
    </>
  );
}

export function UserGrants({ name }: { name: string }) {
  const access = useAccess(name).data;
  return (
    <Section
      title={t('Given to others')}
      description={t('Disabling a user suspends their shares and links.')}
    >
      <h3>{t('Shares')}</h3>
      <ShareTable
        label={t('Given shares')}
        filter={{ issuer: name }}
        empty={t('This user has shared nothing.')}
      />
      <h3>{t('Public links')}</h3>
      <LinkTable filter={{ creator: name }} empty={t('This user has no public links.')} />
      {!!access?.issued.length && (
        <>
          <h3>{t('Invitations and codes')}</h3>
          <ListTable
            label={t('Invitations and codes')}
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
            <h3>{t('S3 keys created for others')}</h3>
            <p className="muted small">
              {t('This user has seen their secrets. They keep working when this user leaves.')}
            </p>
          </div>
          <KeyTable label={t('S3 keys created for others')} keys={access.issued_keys} empty="" showAccount />
        </>
      )}
      {access?.download_links_expire_ms != null && (
        <div>
          <h3>{t('Download links from the console')}</h3>
          <p className="muted small">
            {t('The last one expires on {time}. “Sign out everywhere” ends them.', {
              time: formatDateTime(access.download_links_expire_ms),
            })}
          </p>
        </div>
      )}
    </Section>
  );
}
