import { UserPlus } from 'lucide-react';
import { useState } from 'react';
import { Link } from 'react-aria-components';
import { rich, t } from '../../../lib/i18n';
import { routes, useLocation } from '../../../lib/router';
import { Name, Page, Tabs } from '../../../ui';
import { adminQuery, DialogButton, PagedTable, Status, type Column } from '../shared';
import { Discovery } from './Discovery';
import { InvitationDialog, type Invitation } from './invitations';
import { PROVIDER_STATES, ROLE_LABELS, signInMethod, usageText, type User } from './model';
import { NewUserDialog } from './NewUserDialog';
import { LastSignIn, UserLink } from './parts';
import { SharedPolicies } from './SharedPolicies';
import { UserPage } from './UserPage';

const stateOf = ({ disabled, provider_status }: User) =>
  disabled ? t('Disabled') : provider_status && PROVIDER_STATES[provider_status.state];
const roleOf = ({ role, guest }: User) => (role ? ROLE_LABELS[role] : guest ? t('Guest') : t('User'));

const COLUMNS: Column<User>[] = [
  { title: t('User'), sort: ({ name }) => name, cell: (user) => <UserLink user={user} /> },
  {
    title: t('Role'),
    sort: (user) => stateOf(user) ?? roleOf(user),
    cell: (user) => {
      const state = stateOf(user);
      return state ? <Status tone="warning">{state}</Status> : roleOf(user);
    },
  },
  { title: t('Sign-in'), sort: signInMethod, cell: signInMethod, desktopOnly: true },
  {
    title: t('Groups'),
    sort: ({ groups }) => groups.join(', ') || null,
    cell: ({ groups }) => <Name className="people-groups">{groups.join(', ')}</Name>,
    desktopOnly: true,
  },
  {
    title: t('Last sign-in'),
    // Zero, so that the reverse order begins with the accounts that nobody uses.
    sort: (user) => user.last_sign_in_ms ?? 0,
    cell: (user) => <LastSignIn user={user} />,
    desktopOnly: true,
  },
  { title: t('Used'), kind: 'number', sort: ({ used }) => used, cell: usageText },
];

export function UsersPage() {
  const name = useLocation().searchParams.get('user');
  // Kept here, because creating a user leaves the list.
  const [invitation, setInvitation] = useState<Invitation>();
  return (
    <>
      {name ? (
        <UserPage key={name} name={name} onInvited={setInvitation} />
      ) : (
        <UserList onInvited={setInvitation} />
      )}
      {invitation && <InvitationDialog invitation={invitation} onClose={() => setInvitation(undefined)} />}
    </>
  );
}

function UserList({ onInvited }: { onInvited: (invitation: Invitation) => void }) {
  const users = (
    <PagedTable
      label={t('Users')}
      query={(query) => adminQuery('/v1/users', { query: { ...query, usage: true } })}
      searchLabel={t('Search users')}
      columns={COLUMNS}
      rowKey={({ name }) => name}
      empty={t('There are no users.')}
    />
  );
  return (
    <Page
      title={t('Users')}
      description={rich(
        'People and programs with an account on this server. Imported S3 users are among the <link>IAM users</link>.',
        { link: (text) => <Link href={routes.iam}>{text}</Link> },
      )}
      actions={
        <DialogButton
          variant="primary"
          icon={UserPlus}
          dialog={(onClose) => <NewUserDialog onInvited={onInvited} onClose={onClose} />}
        >
          {t('New user')}
        </DialogButton>
      }
    >
      <Tabs
        label={t('Users and policies')}
        tabs={[
          { id: 'users', label: t('Users'), content: users },
          { id: 'policies', label: t('Shared policies'), content: <SharedPolicies /> },
          { id: 'visibility', label: t('Visibility'), content: <Discovery /> },
        ]}
      />
    </Page>
  );
}
