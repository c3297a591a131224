import { useMutation } from '@tanstack/react-query';
import { useState } from 'react';
import { api, queryClient, sessionQuery, unwrap } from '../../api';
import { t } from '../../lib/i18n';
import { routes } from '../../lib/router';
import { TextField } from '../../ui';
import { EntryForm } from './EntryForm';
import { EntryFrame } from './EntryFrame';
import { SignInPage } from './SignInPage';
import { useLinkToken } from './useLinkToken';

export function SetupPage() {
  const token = useLinkToken(routes.setup);
  const [user, setUser] = useState('');
  const [name, setName] = useState('');
  const [email, setEmail] = useState('');
  const [password, setPassword] = useState('');
  const setUp = useMutation({
    mutationFn: () => {
      const body = {
        token,
        user: user.trim(),
        display_name: name.trim() || undefined,
        email: email.trim() || undefined,
        password,
      };
      return unwrap(api.POST('/api/v1/setup', { body }));
    },
    onSuccess: (session) => queryClient.setQueryData(sessionQuery.queryKey, session),
  });

  // Users who were created on the command line can sign in before there is an administrator.
  if (!token) {
    return (
      <SignInPage
        notice={t(
          'This server has no administrator yet. To create one, open the setup link that it printed when it started.',
        )}
      />
    );
  }
  return (
    <EntryFrame
      title={t('Welcome to Holdfast')}
      description={t('Create the first administrator. You can add more people afterwards.')}
    >
      <EntryForm submitLabel={t('Create administrator')} request={setUp} onSubmit={setUp.mutate}>
        <TextField
          label={t('User name')}
          name="username"
          autoComplete="username"
          autoFocus
          isRequired
          value={user}
          onChange={setUser}
        />
        <TextField label={t('Full name (optional)')} autoComplete="name" value={name} onChange={setName} />
        <TextField
          label={t('Email (optional)')}
          type="email"
          autoComplete="email"
          hint={t('Alerts about failed disks and other faults go to this address.')}
          value={email}
          onChange={setEmail}
        />
        <TextField
          label={t('Password')}
          name="password"
          type="password"
          autoComplete="new-password"
          isRequired
          value={password}
          onChange={setPassword}
        />
      </EntryForm>
    </EntryFrame>
  );
}
