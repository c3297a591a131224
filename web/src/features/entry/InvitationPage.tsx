import { useMutation } from '@tanstack/react-query';
import { useState } from 'react';
import { api, unwrap } from '../../api';
import { t } from '../../lib/i18n';
import { routes } from '../../lib/router';
import { Button, displayName, Skeleton, TextField } from '../../ui';
import { NewPasswordFields } from '../account/NewPasswordFields';
import { rememberSession } from '../offline/remembered';
import { EntryForm } from './EntryForm';
import { EntryFrame } from './EntryFrame';
import { useLinkToken } from './useLinkToken';

/** Sets a password with an invitation or a reset link. */
export function InvitationPage() {
  const token = useLinkToken(routes.invitation);
  // The token is USER.SECRET.
  const user = token.slice(0, Math.max(0, token.lastIndexOf('.')));
  if (user) return <ChoosePassword key={token} token={token} user={user} />;
  return (
    <EntryFrame
      title={t('This link is incomplete')}
      description={t('Open the whole link that you were sent, or ask your administrator for a new one.')}
    >
      <SignInButton />
    </EntryFrame>
  );
}

/** Loads the app anew, because a new password ends the user's sessions. */
function SignInButton() {
  return (
    <Button variant="primary" onPress={() => location.replace(routes.home)}>
      {t('Go to sign-in')}
    </Button>
  );
}

function ChoosePassword({ token, user }: { token: string; user: string }) {
  const [password, setPassword] = useState('');
  const accept = useMutation({
    mutationFn: async () => {
      const accepted = await unwrap(api.POST('/api/v1/invitation', { body: { token, password } }));
      // The sign-in page handles a second step, and explains a refusal.
      const session = await unwrap(
        api.POST('/api/v1/session', { body: { user: accepted.user, password } }),
      ).catch(() => undefined);
      if (session?.user) {
        rememberSession(session);
        location.replace(routes.home);
      }
      return { user: accepted.user, isSignedIn: session?.user !== undefined };
    },
  });
  if (accept.data?.isSignedIn)
    return (
      <EntryFrame title={t('Your password is set')}>
        <Skeleton rows={1} />
      </EntryFrame>
    );
  if (accept.data) {
    return (
      <EntryFrame
        title={t('Your password is set')}
        description={t('Sign in with it as {user}.', { user: accept.data.user })}
      >
        <SignInButton />
      </EntryFrame>
    );
  }
  return (
    <EntryFrame
      title={t('Choose a password')}
      description={t(
        'You will sign in to this server with it. If you had a password before, this one replaces it.',
      )}
    >
      <EntryForm submitLabel={t('Set password')} request={accept} onSubmit={accept.mutate}>
        <TextField
          label={t('User name')}
          name="username"
          autoComplete="username"
          hint={
            user.includes('@')
              ? undefined
              : t('If your account has an email address, you can sign in with that too.')
          }
          isReadOnly
          value={displayName(user)}
        />
        <NewPasswordFields value={password} onChange={setPassword} autoFocus />
      </EntryForm>
    </EntryFrame>
  );
}
