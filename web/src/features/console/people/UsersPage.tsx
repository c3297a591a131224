import { UserPlus } from 'lucide-react';
import { useState } from 'react';
import { Link } from 'react-aria-components';
import { routes, useLocation } from '../../../lib/router';
import { Name, Page, Tabs } from '../../../ui';
import { adminQuery, DialogButton, PagedTable, Status, type Column } from '../shared';
import { InvitationDialog, type Invitation } from './invitations';
import { PROVIDER_STATES, ROLE_LABELS, signInMethod, usageText, type User } from './model';
import { NewUserDialog } from './NewUserDialog';
import { UserLink } from './parts';
import { SharedPolicies } from './SharedPolicies';
import { UserPage } from './UserPage';

const COLUMNS: Column<User>[] = [
  { title: 'User', cell: (user) => <UserLink user={user} /> },
  {
    title: 'Role',
    cell: ({ disabled, role, provider_status }) => {
      const state = disabled ? 'Disabled' : provider_status && PROVIDER_STATES[provider_status.state];
      if (state) return <Status tone="warning">{state}</Status>;
      return role ? ROLE_LABELS[role] : 'User';
    },
  },
  { title: 'Sign-in', cell: signInMethod, desktopOnly: true },
  {
    title: 'Groups',
    cell: ({ groups }) => <Name className="people-groups">{groups.join(', ')}</Name>,
    desktopOnly: true,
  },
  {
    title: 'Quota',
    kind: 'number',
    cell: (user) => (user.quota == null ? <span className="muted">None</span> : usageText(user)),
    desktopOnly: true,
  },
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
      label="Users"
      query={(query) => adminQuery('/v1/users', { query })}
      searchLabel="Search users"
      columns={COLUMNS}
      rowKey={({ name }) => name}
      empty="There are no users."
    />
  );
  return (
    <Page
      title="Users"
      description={
        <>
          People and programs with an account on this server. Imported S3 users are among the{' '}
          <Link href={routes.iam}>IAM users</Link>.
        </>
      }
      actions={
        <DialogButton
          variant="primary"
          icon={UserPlus}
          dialog={(onClose) => <NewUserDialog onInvited={onInvited} onClose={onClose} />}
        >
          New user
        </DialogButton>
      }
    >
      <Tabs
        label="Users and policies"
        tabs={[
          { id: 'users', label: 'Users', content: users },
          { id: 'policies', label: 'Shared policies', content: <SharedPolicies /> },
        ]}
      />
    </Page>
  );
}
