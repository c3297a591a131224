import { useMutation } from '@tanstack/react-query';
import { useState } from 'react';
import { api, unwrap } from '../../api';
import { t } from '../../lib/i18n';
import { routes } from '../../lib/router';
import { LinkButton, Notice, TextField } from '../../ui';
import { EntryForm } from './EntryForm';
import { EntryFrame } from './EntryFrame';

/** The server's answer is the same whether or not the account exists. */
export function ForgotPasswordPage() {
  const [user, setUser] = useState('');
  const request = useMutation({
    mutationFn: () => unwrap(api.POST('/api/v1/password-reset', { body: { user: user.trim() } })),
  });
  return (
    <EntryFrame
      title={request.isSuccess ? t('Check your email') : t('Reset your password')}
      description={
        request.isSuccess
          ? t('If no email arrives, look in your spam folder, or ask an administrator for a reset link.')
          : t('You will get an email with a link to choose a new password.')
      }
    >
      {request.isSuccess ? (
        <div role="alert">
          <Notice tone="accent">
            {t(
              'If this account has a password and an email address, a link is on its way. It works for one hour.',
            )}
          </Notice>
        </div>
      ) : (
        <EntryForm submitLabel={t('Send reset link')} request={request} onSubmit={request.mutate}>
          <TextField
            label={t('User name or email address')}
            name="username"
            autoComplete="username"
            autoFocus
            isRequired
            value={user}
            onChange={setUser}
          />
        </EntryForm>
      )}
      <LinkButton variant="ghost" href={routes.home}>
        {t('Back to sign-in')}
      </LinkButton>
    </EntryFrame>
  );
}
