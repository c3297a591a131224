import { useMutation } from '@tanstack/react-query';
import { useState } from 'react';
import { api, unwrap } from '../../api';
import { routes } from '../../lib/router';
import { Button, displayName, TextField } from '../../ui';
import { NewPasswordFields } from '../account/NewPasswordFields';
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
      title="This link is incomplete"
      description="Open the whole link that you were sent, or ask your administrator for a new one."
    >
      <SignInButton />
    </EntryFrame>
  );
}

/** Loads the app anew, because a new password ends the user's sessions. */
function SignInButton() {
  return (
    <Button variant="primary" onPress={() => location.replace(routes.home)}>
      Go to sign-in
    </Button>
  );
}

function ChoosePassword({ token, user }: { token: string; user: string }) {
  const [password, setPassword] = useState('');
  const accept = useMutation({
    mutationFn: () => unwrap(api.POST('/api/v1/invitation', { body: { token, password } })),
  });
  if (accept.data) {
    return (
      <EntryFrame title="Your password is set" description={`Sign in with it as ${accept.data.user}.`}>
        <SignInButton />
      </EntryFrame>
    );
  }
  return (
    <EntryFrame title="Choose a password" description="You will sign in to this server with it.">
      <EntryForm submitLabel="Set password" request={accept} onSubmit={accept.mutate}>
        <TextField
          label="User name"
          name="username"
          autoComplete="username"
          isReadOnly
          value={displayName(user)}
        />
        <NewPasswordFields value={password} onChange={setPassword} autoFocus />
      </EntryForm>
    </EntryFrame>
  );
}
