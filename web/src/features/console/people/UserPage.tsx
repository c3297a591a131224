import { Link } from 'react-aria-components';
import { formatDate } from '../../../lib/format';
import { routes } from '../../../lib/router';
import { displayName, Notice, Page } from '../../../ui';
import { BackLink, DialogButton, Facts, Loaded, Section, useAdminQuery } from '../shared';
import { Caps } from './Caps';
import type { Invitation } from './invitations';
import { groupUrl, ROLE_LABELS, setUserQuota, type User } from './model';
import { ProviderNotice } from './ProviderNotice';
import { RoleDialog } from './RoleDialog';
import { Storage } from './Storage';
import { UserAccess, UserGrants } from './UserAccess';
import { UserCredentials } from './UserCredentials';
import { UserKeys } from './UserKeys';
import { UserOffboarding } from './UserOffboarding';
import { UserPolicies } from './UserPolicies';
import { UserSignIn } from './UserSignIn';

export function UserPage({ name, onInvited }: { name: string; onInvited: (invitation: Invitation) => void }) {
  const query = useAdminQuery('/v1/users/{user}', { path: { user: name } });
  const fullName = query.data?.display_name;
  return (
    <Page
      title={displayName(name)}
      description={fullName && fullName !== name && displayName(fullName)}
      actions={<BackLink href={routes.users}>All users</BackLink>}
    >
      <Loaded query={query} rows={6}>
        {(user) => (
          <>
            {user.disabled && (
              <Notice tone="warning">
                This user is disabled. Their sign-in, devices, keys, shares and links do not work.
              </Notice>
            )}
            <ProviderNotice user={user} />
            <div className="people-columns">
              <Account user={user} />
              <UserSignIn user={user} onInvited={onInvited} />
            </div>
            <Storage
              title="Storage"
              owner={name}
              usage={user}
              empty="This user owns no spaces or buckets."
              onQuota={(quota) => setUserQuota(name, quota)}
            />
            <Caps owner={name} />
            <UserCredentials name={name} />
            <UserKeys name={name} />
            <UserAccess user={user} />
            <UserPolicies user={user} />
            <UserGrants name={name} />
            <UserOffboarding user={user} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Account({ user }: { user: User }) {
  const groups = user.groups.map((group, index) => (
    <span key={group}>
      {index > 0 && ', '}
      <Link href={groupUrl(group)}>{group}</Link>
    </span>
  ));
  return (
    <Section
      title="Account"
      actions={
        <DialogButton dialog={(onClose) => <RoleDialog user={user} onClose={onClose} />}>
          Change role
        </DialogButton>
      }
    >
      <Facts
        facts={[
          ['Role', user.role ? ROLE_LABELS[user.role] : 'User'],
          ['Email', user.email && displayName(user.email)],
          ['Groups', groups.length > 0 ? groups : 'None'],
          ['Created', formatDate(user.created_ms)],
          ['ARN', <code>{user.arn}</code>],
        ]}
      />
    </Section>
  );
}
