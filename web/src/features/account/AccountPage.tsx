import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { accountQuery, api, unwrap, useUser, type Profile, type Schemas } from '../../api';
import { formatBytes, formatDate, formatDateTime } from '../../lib/format';
import { t } from '../../lib/i18n';
import { navigate, routes, useLocation } from '../../lib/router';
import {
  Button,
  displayName,
  ErrorState,
  FormDialog,
  Notice,
  Page,
  ProgressBar,
  Skeleton,
  Tabs,
  TextField,
  toast,
} from '../../ui';
import { AccessKeys } from './AccessKeys';
import { AppPasswords } from './AppPasswords';
import { Clients } from './Clients';
import { credentialsChanged } from './credentials';
import { Devices } from './Devices';
import { IamUsers } from './IamUsers';
import { LanguageChoice } from './LanguageChoice';
import { NewPasswordFields } from './NewPasswordFields';
import { NotificationSettings } from './NotificationSettings';
import { Section } from './parts';
import { ProfileSections } from './ProfileSections';
import { SignOutEverywhere } from './SignOutEverywhere';
import { TwoStep } from './TwoStep';

export function AccountPage() {
  const user = useUser();
  const { data: account, error, refetch } = useQuery(accountQuery);
  const wanted = useLocation().searchParams.get('tab');
  if (!user || !account)
    return (
      <Page title={t('Account')}>
        {error ? <ErrorState error={error} onRetry={refetch} /> : <Skeleton />}
      </Page>
    );

  const who =
    user.display_name && user.display_name !== user.name
      ? `${displayName(user.display_name)} (${user.name})`
      : user.name;
  const tabs = [
    { id: 'general', label: t('General'), content: <General user={user} account={account} /> },
    { id: 'notifications', label: t('Notifications'), content: <NotificationSettings user={user} /> },
    { id: 'apps', label: t('Apps'), content: <Clients user={user} account={account} /> },
  ];
  return (
    <Page title={t('Account')} description={t('Signed in as {name}.', { name: who })}>
      <Tabs
        label={t('Account')}
        tabs={tabs}
        selected={tabs.find(({ id }) => id === wanted)?.id ?? 'general'}
        onChange={(id) => navigate(routes.accountTab(id), { replace: true })}
      />
    </Page>
  );
}

function General({ user, account }: { user: Profile; account: Schemas['Account'] }) {
  const [changing, setChanging] = useState(false);
  return (
    <>
      <ProfileSections user={user} account={account} />
      <LanguageChoice />
      {user.guest ? <GuestAccess guest={user.guest} /> : <Storage account={account} />}
      {user.external ? (
        <Section
          title={t('Sign-in')}
          description={t(
            'You sign in through your organization. Change your password and two-step verification there.',
          )}
        />
      ) : (
        <>
          <Section
            title={t('Password')}
            description={t('Changing it signs out your other browsers.')}
            action={<Button onPress={() => setChanging(true)}>{t('Change password')}</Button>}
          />
          <TwoStep user={user.name} />
        </>
      )}
      {account.credentials_lapse_ms != null && (
        <Notice>
          {t(
            'Your devices, app passwords, S3 keys, shares and links stop working on {date}, unless you sign in here again before then.',
            { date: formatDate(account.credentials_lapse_ms) },
          )}
        </Notice>
      )}
      <Devices user={user.name} account={account} />
      <AppPasswords user={user.name} />
      {!user.guest && <AccessKeys account={account} />}
      {!user.guest && <IamUsers />}
      <SignOutEverywhere />
      {changing && <PasswordDialog onClose={() => setChanging(false)} />}
    </>
  );
}

function GuestAccess({ guest: { invited_by: name, until_ms } }: { guest: Schemas['Guest'] }) {
  return (
    <Section
      title={t('Guest')}
      description={
        until_ms == null
          ? t('{name} invited you. You see only what is shared with you.', { name })
          : t('{name} invited you. You see only what is shared with you, until {time}.', {
              name,
              time: formatDateTime(until_ms),
            })
      }
    />
  );
}

function Storage({ account: { used_bytes: used, quota_bytes: quota } }: { account: Schemas['Account'] }) {
  if (quota === undefined)
    return (
      <Section
        title={t('Storage')}
        description={t('{used} used. You have no quota.', { used: formatBytes(used) })}
      />
    );
  return (
    <Section
      title={t('Storage')}
      description={t('{used} of {quota} used.', { used: formatBytes(used), quota: formatBytes(quota) })}
    >
      <ProgressBar label={t('Storage used')} value={used / quota} danger={used >= quota * 0.9} />
    </Section>
  );
}

function PasswordDialog({ onClose }: { onClose: () => void }) {
  const [current, setCurrent] = useState('');
  const [next, setNext] = useState('');
  async function change() {
    await unwrap(api.PUT('/api/v1/account/password', { body: { current, new: next } }));
    void credentialsChanged();
    toast(t('Your password is changed.'));
  }
  return (
    <FormDialog
      title={t('Change password')}
      submitLabel={t('Change password')}
      onClose={onClose}
      onSubmit={change}
    >
      <TextField
        label={t('Current password')}
        type="password"
        autoComplete="current-password"
        value={current}
        onChange={setCurrent}
        isRequired
        autoFocus
      />
      <NewPasswordFields value={next} onChange={setNext} />
    </FormDialog>
  );
}
