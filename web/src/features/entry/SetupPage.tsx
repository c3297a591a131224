import { useMutation } from '@tanstack/react-query';
import { useEffect, useState } from 'react';
import { Form } from 'react-aria-components';
import { api, queryClient, sessionQuery, unwrap } from '../../api';
import { navigate, routes, useLocation } from '../../lib/router';
import { Button, ErrorNotice, TextField } from '../../ui';
import { EntryFrame } from './EntryFrame';
import { SignInPage } from './SignInPage';

/** Moves the token from the address bar to the history entry's state, where it survives a reload. */
function useSetupToken(): string {
  const { pathname, hash } = useLocation();
  const fromLink = pathname === routes.setup ? hash.slice(1) : '';
  useEffect(() => {
    if (fromLink) navigate(routes.setup, { replace: true, state: { token: fromLink } });
  }, [fromLink]);
  return fromLink || ((history.state as { token?: string } | null)?.token ?? '');
}

export function SetupPage() {
  const token = useSetupToken();
  const [user, setUser] = useState('');
  const [name, setName] = useState('');
  const [password, setPassword] = useState('');
  const setUp = useMutation({
    mutationFn: () => {
      const body = { token, user: user.trim(), display_name: name.trim() || undefined, password };
      return unwrap(api.POST('/api/v1/setup', { body }));
    },
    onSuccess: (session) => queryClient.setQueryData(sessionQuery.queryKey, session),
  });

  // Users who were created on the command line can sign in before there is an administrator.
  if (!token) {
    return (
      <SignInPage notice="This server has no administrator yet. To create one, open the setup link that it printed when it started." />
    );
  }
  return (
    <EntryFrame
      title="Welcome to Holdfast"
      description="Create the first administrator. You can add more people afterwards."
    >
      <Form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault();
          setUp.mutate();
        }}
      >
        <TextField
          label="User name"
          name="username"
          autoComplete="username"
          autoFocus
          isRequired
          value={user}
          onChange={setUser}
        />
        <TextField label="Full name (optional)" autoComplete="name" value={name} onChange={setName} />
        <TextField
          label="Password"
          name="password"
          type="password"
          autoComplete="new-password"
          isRequired
          value={password}
          onChange={setPassword}
        />
        <ErrorNotice error={setUp.error} />
        <Button type="submit" variant="primary" isPending={setUp.isPending}>
          Create administrator
        </Button>
      </Form>
    </EntryFrame>
  );
}
