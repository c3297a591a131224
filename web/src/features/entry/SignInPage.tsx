import { useMutation } from '@tanstack/react-query';
import { useState } from 'react';
import { Form } from 'react-aria-components';
import { api, queryClient, sessionQuery, unwrap } from '../../api';
import { Button, ErrorNotice, Notice, TextField } from '../../ui';
import { EntryFrame } from './EntryFrame';

export function SignInPage({ notice }: { notice?: string }) {
  const [user, setUser] = useState('');
  const [password, setPassword] = useState('');
  const signIn = useMutation({
    mutationFn: () => unwrap(api.POST('/api/v1/session', { body: { user: user.trim(), password } })),
    onSuccess: (session) => {
      queryClient.removeQueries({ predicate: ({ queryKey }) => queryKey[0] !== 'session' });
      queryClient.setQueryData(sessionQuery.queryKey, session);
    },
  });
  return (
    <EntryFrame title="Sign in" description="Use your account on this server.">
      {notice && <Notice tone="accent">{notice}</Notice>}
      <Form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault();
          signIn.mutate();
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
        <TextField
          label="Password"
          name="password"
          type="password"
          autoComplete="current-password"
          isRequired
          value={password}
          onChange={setPassword}
        />
        <ErrorNotice error={signIn.error} />
        <Button type="submit" variant="primary" isPending={signIn.isPending}>
          Sign in
        </Button>
        <p className="small muted">Forgot your password? An administrator can set a new one.</p>
      </Form>
    </EntryFrame>
  );
}
