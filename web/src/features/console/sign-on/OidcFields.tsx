import { t } from '../../../lib/i18n';
import { Checkbox, CopyField, TextField } from '../../../ui';
import { CountField } from '../shared';
import { callbackUrl, CREDENTIAL_DAYS, fieldsOf, type Oidc } from './settings';

const EXAMPLES = { issuer: 'https://id.example.org/realms/main', domain: 'example.org' };

interface OidcFieldsProps {
  value: Oidc;
  saved: Oidc | null;
  onChange: (value: Oidc) => void;
}

export function OidcFields({ value, saved, onChange }: OidcFieldsProps) {
  const field = fieldsOf(value, onChange);
  const keepsSecret = saved?.issuer === value.issuer;
  const isPublic = value.client_secret === '';
  return (
    <div className="sign-on-fields">
      <TextField
        label={t('Issuer URL')}
        placeholder={EXAMPLES.issuer}
        inputMode="url"
        isRequired
        {...field('issuer')}
      />
      <TextField
        label={t('Provider name')}
        placeholder={t('single sign-on')}
        hint={t('The button says “Sign in with” and this name.')}
        {...field('label')}
      />
      <TextField label={t('Client ID')} autoComplete="off" isRequired {...field('client_id')} />
      <div>
        <TextField
          label={t('Client secret')}
          type="password"
          autoComplete="new-password"
          placeholder={keepsSecret && !isPublic ? t('Unchanged') : undefined}
          isDisabled={isPublic}
          value={value.client_secret ?? ''}
          onChange={(secret) => onChange({ ...value, client_secret: secret || null })}
        />
        {keepsSecret && (
          <Checkbox
            isSelected={isPublic}
            onChange={(on) => onChange({ ...value, client_secret: on ? '' : null })}
          >
            {t('Remove the stored secret')}
          </Checkbox>
        )}
      </div>
      <TextField
        label={t('Address of this web app')}
        hint={t('As people open it in their browsers.')}
        inputMode="url"
        isRequired
        {...field('web_url')}
      />
      <CopyField
        label={t('Redirect URI')}
        value={callbackUrl(value.web_url)}
        hint={t('Register it with the provider.')}
      />
      <TextField
        label={t('User name claim')}
        hint={t('It names the account at the first sign-in.')}
        {...field('username_claim')}
      />
      <TextField
        label={t('Groups claim')}
        hint={t('Dots lead into nested claims, as in realm_access.roles.')}
        {...field('groups_claim')}
      />
      <TextField
        label={t('Scopes')}
        hint={t('Separated by spaces. Some providers need “groups” too.')}
        {...field('scopes')}
      />
      <TextField
        label={t('Subject claim')}
        hint={t('It identifies a person permanently. If empty: oid for Entra ID, otherwise sub.')}
        {...field('subject_claim')}
      />
      <TextField
        label={t('Allowed domains')}
        placeholder={EXAMPLES.domain}
        hint={t('Separated by spaces. Only their accounts can sign in. Google needs this; * allows all.')}
        value={value.allowed_domains.join(' ')}
        onChange={(text) => onChange({ ...value, allowed_domains: text.split(/[\s,]/) })}
      />
      <CountField
        label={t('Days until credentials lapse')}
        placeholder={String(CREDENTIAL_DAYS)}
        hint={t(
          'Devices, keys and app passwords stop working this long after the last sign-in. 0 means never.',
        )}
        value={value.credential_days}
        onChange={(credential_days) => onChange({ ...value, credential_days })}
      />
    </div>
  );
}
