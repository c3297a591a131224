import { Checkbox, CopyField, TextField } from '../../../ui';
import { CountField } from '../shared';
import { CREDENTIAL_DAYS, fieldsOf, type Oidc } from './settings';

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
        label="Issuer URL"
        placeholder="https://id.example.org/realms/main"
        inputMode="url"
        isRequired
        {...field('issuer')}
      />
      <TextField
        label="Provider name"
        placeholder="single sign-on"
        hint="The button says “Sign in with” and this name."
        {...field('label')}
      />
      <TextField label="Client ID" autoComplete="off" isRequired {...field('client_id')} />
      <div>
        <TextField
          label="Client secret"
          type="password"
          autoComplete="new-password"
          placeholder={keepsSecret && !isPublic ? 'Unchanged' : undefined}
          isDisabled={isPublic}
          value={value.client_secret ?? ''}
          onChange={(secret) => onChange({ ...value, client_secret: secret || null })}
        />
        {keepsSecret && (
          <Checkbox
            isSelected={isPublic}
            onChange={(on) => onChange({ ...value, client_secret: on ? '' : null })}
          >
            Remove the stored secret
          </Checkbox>
        )}
      </div>
      <TextField
        label="Address of this web app"
        hint="As people open it in their browsers."
        inputMode="url"
        isRequired
        {...field('web_url')}
      />
      <CopyField
        label="Redirect URI"
        value={`${URL.canParse(value.web_url) ? new URL(value.web_url).origin : ''}/api/v1/sso/callback`}
        hint="Register it with the provider."
      />
      <TextField
        label="User name claim"
        hint="It names the account at the first sign-in."
        {...field('username_claim')}
      />
      <TextField
        label="Groups claim"
        hint="Dots lead into nested claims, as in realm_access.roles."
        {...field('groups_claim')}
      />
      <TextField
        label="Scopes"
        hint="Separated by spaces. Some providers need “groups” too."
        {...field('scopes')}
      />
      <TextField
        label="Subject claim"
        hint="It identifies a person for good. If empty: oid for Entra ID, otherwise sub."
        {...field('subject_claim')}
      />
      <TextField
        label="Allowed domains"
        placeholder="example.org"
        hint="Separated by spaces. Only their accounts can sign in. Google needs this; * allows all."
        value={value.allowed_domains.join(' ')}
        onChange={(text) => onChange({ ...value, allowed_domains: text.split(/[\s,]/) })}
      />
      <CountField
        label="Days until credentials lapse"
        placeholder={String(CREDENTIAL_DAYS)}
        hint="Devices, keys and app passwords stop working this long after the last sign-in. 0 means never."
        value={value.credential_days}
        onChange={(credential_days) => onChange({ ...value, credential_days })}
      />
    </div>
  );
}
