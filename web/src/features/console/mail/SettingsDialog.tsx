import { useState } from 'react';
import { BASE } from '../../../lib/base';
import { t } from '../../../lib/i18n';
import { Notice, Select, TextField } from '../../../ui';
import { admin, ChangeDialog, CodeField, CountField } from '../shared';
import { keepsPassword, toDraft, toOrder, USUAL_PORTS, withSecurity, type Settings } from './settings';

export const SECURITY_OPTIONS = [
  { value: 'starttls', label: 'STARTTLS' },
  { value: 'tls', label: 'TLS' },
  { value: 'none', label: t('Not encrypted') },
] as const;

const SIGN_INS = [
  { value: 'password', label: t('Password') },
  { value: 'oauth', label: t('OAuth (Microsoft 365)') },
] as const;

const EXAMPLES = {
  scope: 'https://outlook.office365.com/.default',
  host: 'smtp.example.org',
  from: 'Holdfast <files@example.org>',
};

type TextKey =
  'host' | 'username' | 'password' | 'ca_pem' | 'from' | 'web_url' | 'token_url' | 'client_id' | 'scope';

export function SettingsDialog({ saved, onClose }: { saved?: Settings; onClose: () => void }) {
  const [draft, setDraft] = useState(() => toDraft(saved, location.origin + BASE));
  const field = (key: TextKey) => ({
    value: draft[key],
    onChange: (value: string) => setDraft({ ...draft, [key]: value }),
  });
  const isEncrypted = draft.security !== 'none';
  const isOAuth = draft.signIn === 'oauth';
  const isKept = keepsPassword(saved, draft);
  return (
    <ChangeDialog
      title={t('Mail server')}
      submitLabel={t('Save')}
      wide
      onSubmit={() => admin.PUT('/v1/mail', { body: toOrder(draft) })}
      done={t('The mail settings are saved.')}
      onClose={onClose}
    >
      <TextField
        label={t('SMTP server')}
        placeholder={EXAMPLES.host}
        inputMode="url"
        autoComplete="off"
        isRequired
        autoFocus
        {...field('host')}
      />
      <div className="mail-fields">
        <Select
          label={t('Security')}
          value={draft.security}
          options={SECURITY_OPTIONS}
          onChange={(security) => setDraft(withSecurity(draft, security))}
        />
        <CountField
          label={t('Port')}
          min={1}
          placeholder={String(USUAL_PORTS[draft.security])}
          value={draft.port}
          onChange={(port) => setDraft({ ...draft, port })}
        />
      </div>
      {isEncrypted && (
        <Select
          label={t('Sign-in method')}
          value={draft.signIn}
          options={SIGN_INS}
          onChange={(signIn) => setDraft({ ...draft, signIn })}
        />
      )}
      {isEncrypted && isOAuth && (
        <>
          <TextField
            label={t('Token URL')}
            inputMode="url"
            autoComplete="off"
            isRequired
            {...field('token_url')}
          />
          <div className="mail-fields">
            <TextField label={t('Client ID')} autoComplete="off" isRequired {...field('client_id')} />
            <TextField
              label={t('Scope (optional)')}
              placeholder={EXAMPLES.scope}
              autoComplete="off"
              {...field('scope')}
            />
          </div>
        </>
      )}
      {isEncrypted ? (
        <div className="mail-fields">
          <TextField
            label={t('User name')}
            hint={
              isOAuth
                ? t('The mailbox that sends the mail.')
                : t('Leave it empty if the server needs no sign-in.')
            }
            isRequired={isOAuth}
            autoComplete="off"
            {...field('username')}
          />
          <TextField
            label={isOAuth ? t('Client secret') : t('Password')}
            type="password"
            autoComplete="new-password"
            placeholder={isKept ? t('Unchanged') : undefined}
            hint={
              saved?.has_password
                ? t('Enter it again when you change the server, port, user name, CA or token URL.')
                : undefined
            }
            isRequired={draft.username.trim() !== '' && !isKept}
            {...field('password')}
          />
        </div>
      ) : (
        <Notice tone="warning">
          {t(
            'Mail can be read on its way, including password reset links. Use this only for a relay that you trust and that needs no sign-in.',
          )}
        </Notice>
      )}
      <TextField
        label={t('Sender')}
        placeholder={EXAMPLES.from}
        autoComplete="off"
        isRequired
        {...field('from')}
      />
      <TextField
        label={t('Address of this web app')}
        hint={t('Every link in a mail begins with it.')}
        inputMode="url"
        isRequired
        {...field('web_url')}
      />
      <details className="disclosure">
        <summary>{t('More options')}</summary>
        <div className="stack mail-options">
          <CountField
            label={t('Seconds to bundle notifications')}
            hint={t('Notifications for one person within this time are sent as one mail. The default is 60.')}
            value={draft.bundle_seconds}
            onChange={(bundle_seconds) => setDraft({ ...draft, bundle_seconds })}
          />
          {isEncrypted && (
            <CodeField label={t('CA certificates')} rows={3} {...field('ca_pem')}>
              {t('In PEM format. Leave it empty to trust the server’s own certificate store.')}
            </CodeField>
          )}
        </div>
      </details>
    </ChangeDialog>
  );
}
