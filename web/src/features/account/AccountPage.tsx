import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { accountQuery, api, unwrap, useUser, type Schemas } from '../../api';
import { formatBytes, formatDate } from '../../lib/format';
import {
  Button,
  displayName,
  ErrorState,
  FormDialog,
  Notice,
  Page,
  ProgressBar,
  Skeleton,
  TextField,
  toast,
} from '../../ui';
import { AccessKeys } from './AccessKeys';
import { AppPasswords } from './AppPasswords';
import { credentialsChanged } from './credentials';
import { Devices } from './Devices';
import { IamUsers } from './IamUsers';
import { NewPasswordFields } from './NewPasswordFields';
import { Section } from './parts';
import { SignOutEverywhere } from './SignOutEverywhere';
import { TwoStep } from './TwoStep';

export function AccountPage() {
  const user = useUser();
  const { data: account, error, refetch } = useQuery(accountQuery);
  const [changing, setChanging] = useState(false);
  if (!user || !account)
    return (
      <Page title="Account">{error ? <ErrorState error={error} onRetry={refetch} /> : <Skeleton />}</Page>
    );

  const who =
    user.display_name && user.display_name !== user.name
      ? `${displayName(user.display_name)} (${user.name})`
      : user.name;
  return (
    <Page title="Account" description={`Signed in as ${who}.`}>
      <Storage account={account} />
      {user.external ? (
        <Section
          title="Sign-in"
          description="You sign in through your organization. Change your password and two-step verification there."
        />
      ) : (
        <>
          <Section
            title="Password"
            description="Changing it signs out your other browsers."
            action={<Button onPress={() => setChanging(true)}>Change password</Button>}
          />
          <TwoStep user={user.name} />
        </>
      )}
      {account.credentials_lapse_ms != null && (
        <Notice>
          Your devices, app passwords, S3 keys, shares and links stop working on{' '}
          {formatDate(account.credentials_lapse_ms)}, unless you sign in here again before then.
        </Notice>
      )}
      <Devices user={user.name} account={account} />
      <AppPasswords user={user.name} />
      <AccessKeys account={account} />
      <IamUsers />
      <SignOutEverywhere />
      {changing && <PasswordDialog onClose={() => setChanging(false)} />}
    </Page>
  );
}

function Storage({ account: { used_bytes: used, quota_bytes: quota } }: { account: Schemas['Account'] }) {
  if (quota === undefined)
    return <Section title="Storage" description={`${formatBytes(used)} used. You have no quota.`} />;
  return (
    <Section title="Storage" description={`${formatBytes(used)} of ${formatBytes(quota)} used.`}>
      <ProgressBar label="Storage used" value={used / quota} danger={used >= quota * 0.9} />
    </Section>
  );
}

function PasswordDialog({ onClose }: { onClose: () => void }) {
  const [current, setCurrent] = useState('');
  const [next, setNext] = useState('');
  async function change() {
    await unwrap(api.PUT('/api/v1/account/password', { body: { current, new: next } }));
    void credentialsChanged();
    toast('Your password is changed.');
  }
  return (
    <FormDialog title="Change password" submitLabel="Change password" onClose={onClose} onSubmit={change}>
      <TextField
        label="Current password"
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
