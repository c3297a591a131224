import { Link } from 'react-aria-components';
import { formatDate } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { routes } from '../../../lib/router';
import { displayName, Notice, Page } from '../../../ui';
import { BackLink, DialogButton, Facts, Loaded, Section, useAdminQuery } from '../shared';
import { Caps } from './Caps';
import type { Invitation } from './invitations';
import { groupUrl, ROLE_LABELS, setUserQuota, type User } from './model';
import { LastSignIn } from './parts';
import { ProfileDialog } from './ProfileDialog';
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
      actions={<BackLink href={routes.users}>{t('All users')}</BackLink>}
    >
      <Loaded query={query} rows={6}>
        {(user) => (
          <>
            {user.disabled && (
              <Notice tone="warning">
                {t('This user is disabled. Their sign-in, devices, keys, shares and links do not work.')}
              </Notice>
            )}
            <ProviderNotice user={user} />
            <div className="people-columns">
              <Account user={user} />
              <UserSignIn user={user} onInvited={onInvited} />
            </div>
            <Storage
              title={t('Storage')}
              owner={name}
              usage={user}
              empty={t('This user owns no spaces or buckets.')}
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
      title={t('Account')}
      actions={
        <>
          <DialogButton dialog={(onClose) => <ProfileDialog user={user} onClose={onClose} />}>
            {t('Edit name and email')}
          </DialogButton>
          <DialogButton dialog={(onClose) => <RoleDialog user={user} onClose={onClose} />}>
            {t('Change role')}
          </DialogButton>
        </>
      }
    >
      <Facts
        facts={[
          [t('Role'), user.role ? ROLE_LABELS[user.role] : t('User')],
          [t('Email'), user.email && displayName(user.email)],
          [t('Groups'), groups.length > 0 ? groups : t('None')],
          [t('Created'), formatDate(user.created_ms)],
          [t('Last sign-in'), <LastSignIn user={user} />],
          [t('ARN'), <code>{user.arn}</code>],
        ]}
      />
    </Section>
  );
}
