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
import { UserLink } from './parts';
import { SharedPolicies } from './SharedPolicies';
import { UserPage } from './UserPage';

const COLUMNS: Column<User>[] = [
  { title: t('User'), cell: (user) => <UserLink user={user} /> },
  {
    title: t('Role'),
    cell: ({ disabled, role, guest, provider_status }) => {
      const state = disabled ? t('Disabled') : provider_status && PROVIDER_STATES[provider_status.state];
      if (state) return <Status tone="warning">{state}</Status>;
      return role ? ROLE_LABELS[role] : guest ? t('Guest') : t('User');
    },
  },
  { title: t('Sign-in'), cell: signInMethod, desktopOnly: true },
  {
    title: t('Groups'),
    cell: ({ groups }) => <Name className="people-groups">{groups.join(', ')}</Name>,
    desktopOnly: true,
  },
  {
    title: t('Quota'),
    kind: 'number',
    cell: (user) => (user.quota == null ? <span className="muted">{t('None')}</span> : usageText(user)),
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
      label={t('Users')}
      query={(query) => adminQuery('/v1/users', { query })}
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
