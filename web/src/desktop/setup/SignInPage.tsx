import { useMutation } from '@tanstack/react-query';
import { useState } from 'react';
import { Form } from 'react-aria-components';
import { asSentence } from '../../lib/format';
import { t } from '../../lib/i18n';
import { Button, ErrorNotice, Page, TextField } from '../../ui';
import { call, useCall, type Account, type Overview } from '../api';
import { useRoute } from '../routes';

/** `account` is the one to sign in to again. */
export function SignInPage({ overview, account }: { overview: Overview; account?: Account }) {
  const { data: defaults, isPending } = useCall('sign-in-defaults', {});
  const [typed, setTyped] = useState<string>();
  const [proxy, setProxy] = useState('');
  const address = typed ?? account?.web ?? defaults?.address ?? '';
  const signIn = useMutation({
    mutationFn: () => call('sign-in', { address, proxy }),
    onSuccess: ({ url }) => location.assign(url),
  });
  const refusal = useRoute().params.get('error');
  const error = signIn.isIdle && refusal ? new Error(asSentence(refusal)) : signIn.error;
  const title = overview.accounts.length > 0 ? t('Add an account') : t('Set up this computer');
  // A default that arrives late would mix with what is typed.
  if (isPending) return null;
  return (
    <Page title={account ? t('Sign in again as {user}', { user: account.user }) : title}>
      <Form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault();
          signIn.mutate();
        }}
      >
        <TextField
          label={t('Server address')}
          hint={t('The address at which you open Holdfast in a browser. You sign in there next.')}
          placeholder={t('https://files.example.org')}
          inputMode="url"
          spellCheck="false"
          autoFocus
          isRequired
          value={address}
          onChange={setTyped}
        />
        <details open={error !== null || undefined}>
          <summary>{t('Connection settings')}</summary>
          <TextField
            label={t('Proxy')}
            hint={t(
              'A URL such as http://proxy.example.org:3128, or “none”, or “auto” to follow the environment variables. Leave it empty to keep the current setting.',
            )}
            placeholder={defaults?.proxy}
            autoComplete="off"
            spellCheck="false"
            value={proxy}
            onChange={setProxy}
          />
        </details>
        <ErrorNotice error={error} />
        <div>
          <Button type="submit" variant="primary" isPending={signIn.isPending}>
            {t('Continue')}
          </Button>
        </div>
      </Form>
    </Page>
  );
}
