import { useQuery } from '@tanstack/react-query';
import { useState, type ReactNode } from 'react';
import { api, queryClient, unwrap, type Schemas } from '../../api';
import { t } from '../../lib/i18n';
import { Button, ErrorNotice, FormDialog, Notice, TextField, toast } from '../../ui';
import { AuthenticatorSetup } from './AuthenticatorSetup';
import { CodeField } from './CodeField';
import { credentialsChanged } from './credentials';
import { SecretDialog, Section } from './parts';
import { RecoveryCodes } from './RecoveryCodes';

const queryKey = ['two-step'];

/** At this many recovery codes or fewer, the page says how to get new ones. */
const FEW_CODES = 2;

function describe(state: Schemas['TwoStep'] | undefined): string {
  if (!state?.enabled) return t('Ask for a code from your phone at each sign-in, as well as the password.');
  const values = { count: state.recovery_codes_left };
  return state.required
    ? t(
        'It is on. Your administrator requires it. You have {count, plural, one {# recovery code} other {# recovery codes}} left.',
        values,
      )
    : t('It is on. You have {count, plural, one {# recovery code} other {# recovery codes}} left.', values);
}

export function TwoStep({ user }: { user: string }) {
  const { data: state, error } = useQuery({
    queryKey,
    queryFn: () => unwrap(api.GET('/api/v1/account/two-step')),
  });
  const [asking, setAsking] = useState<'on' | 'off'>();
  const [secret, setSecret] = useState<string>();
  const [codes, setCodes] = useState<string[]>();

  async function begin(password: string) {
    setSecret((await unwrap(api.POST('/api/v1/account/two-step', { body: { password } }))).secret);
    setAsking(undefined);
  }
  async function confirm(code: string) {
    const reply = await unwrap(api.POST('/api/v1/account/two-step/confirm', { body: { code } }));
    setSecret(undefined);
    setCodes(reply.recovery_codes);
    await Promise.all([queryClient.invalidateQueries({ queryKey }), credentialsChanged()]);
  }
  async function turnOff(password: string) {
    await unwrap(api.POST('/api/v1/account/two-step/disable', { body: { password } }));
    await queryClient.invalidateQueries({ queryKey });
    toast(t('Two-step verification is off.'));
  }

  const action = state && !(state.enabled && state.required) && (
    <Button onPress={() => setAsking(state.enabled ? 'off' : 'on')}>
      {state.enabled ? t('Turn off') : t('Turn on')}
    </Button>
  );
  const close = () => setAsking(undefined);
  return (
    <Section title={t('Two-step verification')} description={describe(state)} action={action}>
      <ErrorNotice error={error} />
      {state?.enabled && state.recovery_codes_left <= FEW_CODES && (
        <Notice tone="warning">
          {state.required
            ? t('To get new recovery codes, ask an administrator to reset your two-step verification.')
            : t('To get new recovery codes, turn it off and on again.')}
        </Notice>
      )}
      {asking === 'on' && (
        <PasswordPrompt
          title={t('Turn on two-step verification')}
          submitLabel={t('Continue')}
          onSubmit={begin}
          onClose={close}
        >
          {t(
            'You need an authenticator app. Your other browsers will be signed out. Paired devices and app passwords keep working without a code.',
          )}
        </PasswordPrompt>
      )}
      {asking === 'off' && (
        <PasswordPrompt
          title={t('Turn off two-step verification?')}
          submitLabel={t('Turn off')}
          danger
          onSubmit={turnOff}
          onClose={close}
        >
          {t('Your password alone will sign you in, and your recovery codes stop working.')}
        </PasswordPrompt>
      )}
      {secret && (
        <SetupDialog user={user} secret={secret} onSubmit={confirm} onClose={() => setSecret(undefined)} />
      )}
      {codes && (
        <SecretDialog title={t('Save your recovery codes')} onClose={() => setCodes(undefined)}>
          <RecoveryCodes codes={codes} />
        </SecretDialog>
      )}
    </Section>
  );
}

interface PromptProps {
  onSubmit: (text: string) => Promise<void>;
  onClose: () => void;
}

function PasswordPrompt({
  onSubmit,
  children,
  ...dialog
}: PromptProps & { title: string; submitLabel: string; danger?: boolean; children: ReactNode }) {
  const [password, setPassword] = useState('');
  return (
    <FormDialog {...dialog} onSubmit={() => onSubmit(password)}>
      <p>{children}</p>
      <TextField
        label={t('Current password')}
        type="password"
        autoComplete="current-password"
        value={password}
        onChange={setPassword}
        isRequired
        autoFocus
      />
    </FormDialog>
  );
}

function SetupDialog({ user, secret, onSubmit, onClose }: PromptProps & { user: string; secret: string }) {
  const [code, setCode] = useState('');
  return (
    <FormDialog
      title={t('Add your account to the app')}
      submitLabel={t('Verify')}
      onClose={onClose}
      onSubmit={() => onSubmit(code)}
    >
      <AuthenticatorSetup user={user} secret={secret} />
      <CodeField value={code} onChange={setCode} />
    </FormDialog>
  );
}
