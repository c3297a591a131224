import { useMutation, useQuery } from '@tanstack/react-query';
import { LogIn } from 'lucide-react';
import { useState } from 'react';
import { api, queryClient, sessionQuery, unwrap, type Session } from '../../api';
import { CodeStep, EnrollmentStep, RecoveryCodesStep } from '../../app/lazy';
import { t } from '../../lib/i18n';
import { routes } from '../../lib/router';
import { Button, LinkButton, Notice, TextField } from '../../ui';
import { EntryForm } from './EntryForm';
import { EntryFrame } from './EntryFrame';
import { ssoErrorMessage, startSso } from './sso';

function enter(session: Session) {
  queryClient.removeQueries({ predicate: ({ queryKey }) => queryKey[0] !== 'session' });
  queryClient.setQueryData(sessionQuery.queryKey, session);
}

export function SignInPage({ notice }: { notice?: string }) {
  const offered = useQuery(sessionQuery).data;
  const ssoLabel = offered?.sso_label;
  const [user, setUser] = useState('');
  const [password, setPassword] = useState('');
  // The server's last reply, while it leads to another step.
  const [step, setStep] = useState<Session>();
  const signIn = useMutation({
    mutationFn: (code: string | undefined) =>
      unwrap(api.POST('/api/v1/session', { body: { user: user.trim(), password, code } })),
    onSuccess: (session) => {
      setStep(session);
      // The app opens once the user has saved the recovery codes.
      if (session.user) enter(session.recovery_codes ? { ...session, user: undefined } : session);
    },
  });

  if (step?.recovery_codes) {
    const done = () => enter({ ...step, recovery_codes: undefined });
    return <RecoveryCodesStep codes={step.recovery_codes} onDone={done} />;
  }
  if (step?.code_needed) {
    const onBack = () => {
      setStep(undefined);
      setPassword('');
      signIn.reset();
    };
    const props = { request: signIn, onSubmit: signIn.mutate, onBack };
    const secret = step.two_step_secret;
    return secret ? (
      <EnrollmentStep {...props} user={user.trim()} secret={secret} />
    ) : (
      <CodeStep {...props} />
    );
  }

  const ssoError = signIn.isIdle && ssoErrorMessage();
  return (
    <EntryFrame title={t('Sign in')} description={t('Use your account on this server.')}>
      {notice && <Notice tone="accent">{notice}</Notice>}
      {ssoError && <Notice tone="danger">{ssoError}</Notice>}
      {ssoLabel && (
        <>
          <Button variant="primary" icon={LogIn} onPress={startSso}>
            <span className="truncate">{t('Sign in with {provider}', { provider: ssoLabel })}</span>
          </Button>
          <p className="entry-divider small muted">{t('or with a password')}</p>
        </>
      )}
      <EntryForm
        submitLabel={t('Sign in')}
        isSecondary={!!ssoLabel}
        request={signIn}
        onSubmit={() => signIn.mutate(undefined)}
      >
        <TextField
          label={t('User name or email address')}
          name="username"
          autoComplete="username"
          autoFocus={!ssoLabel}
          isRequired
          value={user}
          onChange={setUser}
        />
        <TextField
          label={t('Password')}
          name="password"
          type="password"
          autoComplete="current-password"
          isRequired
          value={password}
          onChange={setPassword}
        />
      </EntryForm>
      {offered?.password_reset ? (
        <LinkButton variant="ghost" href={routes.forgotPassword}>
          {t('Forgot your password?')}
        </LinkButton>
      ) : (
        <p className="small muted">{t('Forgot your password? Ask an administrator for a reset link.')}</p>
      )}
    </EntryFrame>
  );
}
