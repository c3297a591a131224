// The sign-on settings as the admin API has them, and what a change to them does.
import type { AdminSchemas } from '../../../api';
import { BASE } from '../../../lib/base';
import { t } from '../../../lib/i18n';

export type Oidc = AdminSchemas['Oidc'];
export type Ldap = AdminSchemas['Ldap'];
export type Mapping = AdminSchemas['Mapping'];
export type Settings = AdminSchemas['SignOn'];

export const NEW_OIDC: Oidc = {
  label: '',
  issuer: '',
  client_id: '',
  client_secret: null,
  web_url: location.origin + BASE,
  scopes: 'openid profile email',
  username_claim: 'preferred_username',
  groups_claim: 'groups',
  subject_claim: '',
  allowed_domains: [],
  credential_days: null,
};

export const NEW_LDAP: Ldap = {
  url: '',
  ca: '',
  bind_dn: '',
  bind_password: null,
  base_dn: '',
  user_filter: '(uid={user})',
  id_attribute: 'entryUUID',
  group_base_dn: '',
  check_minutes: null,
};

/** The server omits some settings while they are unset. */
export function withDefaults(settings: Settings): Settings {
  const { oidc, ldap } = settings;
  return { ...settings, oidc: oidc && { ...NEW_OIDC, ...oidc }, ldap: ldap && { ...NEW_LDAP, ...ldap } };
}

/** Binds a text field to one of a provider's settings. */
export function fieldsOf<T extends Oidc | Ldap>(settings: T, onChange: (settings: T) => void) {
  return (key: keyof T) => ({
    value: String(settings[key]),
    onChange: (value: string) => onChange({ ...settings, [key]: value }),
  });
}

/** The redirect URI that the server derives from the web app's address, which may have a path. */
export function callbackUrl(webUrl: string): string {
  const url = URL.canParse(webUrl) ? new URL(webUrl) : undefined;
  const app = url ? url.origin + url.pathname.replace(/\/+$/, '') : '';
  return `${app}/api/v1/sso/callback`;
}

export const CREDENTIAL_DAYS = 30;
export const CHECK_MINUTES = 15;

/** While the domains are typed, their list has an empty entry after each separator. */
export function withoutBlanks(settings: Settings): Settings {
  const { oidc } = settings;
  if (!oidc) return settings;
  return { ...settings, oidc: { ...oidc, allowed_domains: oidc.allowed_domains.filter(Boolean) } };
}

const domains = (oidc: Oidc) => oidc.allowed_domains.join(' ');
const lapseDays = (oidc: Oidc) => (oidc.credential_days ?? CREDENTIAL_DAYS) || Infinity;

function oidcEffects(saved: Oidc, next: Oidc) {
  return [
    saved.client_id !== next.client_id &&
      t(
        'Some providers identify people differently for each client ID. Those people then get new, empty accounts.',
      ),
    saved.subject_claim !== next.subject_claim &&
      t(
        'Accounts are bound to the subject claim. People who are not recognized by the new one get new, empty accounts.',
      ),
    domains(saved) !== domains(next) &&
      !['', '*'].includes(domains(next)) &&
      t('People outside the allowed domains can no longer sign in.'),
    lapseDays(next) < lapseDays(saved) &&
      t(
        'The devices, keys, app passwords, shares and links of people who have not signed in for {count, plural, one {# day} other {# days}} stop working.',
        { count: lapseDays(next) },
      ),
  ];
}

const roleMappings = ({ mappings }: Settings) =>
  mappings
    .flatMap(({ external, role }) => (role ? [`${role} ${external}`] : []))
    .sort()
    .join('\n');

/** The effects of a change that an administrator must confirm. */
export function effectsOf(saved: Settings, next: Settings): string[] {
  const effects = [
    !saved.require_totp &&
      next.require_totp &&
      t(
        'Local users without two-step verification are signed out, and must set it up at their next sign-in. This applies to you too.',
      ),
    saved.require_totp && !next.require_totp && t('Local users can turn two-step verification off again.'),
    saved.oidc &&
      !next.oidc &&
      t('Users of the OpenID Connect provider can no longer sign in. Their files stay.'),
    saved.oidc &&
      next.oidc &&
      saved.oidc.issuer !== next.oidc.issuer &&
      t(
        'Accounts are bound to the old issuer. People who sign in through the new one get new, empty accounts.',
      ),
    ...(saved.oidc && saved.oidc.issuer === next.oidc?.issuer ? oidcEffects(saved.oidc, next.oidc) : []),
    saved.ldap && !next.ldap && t('Users of the directory can no longer sign in. Their files stay.'),
    saved.ldap &&
      next.ldap &&
      saved.ldap.id_attribute !== next.ldap.id_attribute &&
      t('Accounts are bound to the old ID attribute. Users of the directory get new, empty accounts.'),
    !saved.require_mapping &&
      next.require_mapping &&
      t('Users of a provider who match no mapping can no longer sign in.'),
    roleMappings(next) !== '' &&
      roleMappings(next) !== roleMappings(saved) &&
      t(
        'At each sign-in, the mappings decide whether a provider’s user is an administrator. They replace a role that was set by hand.',
      ),
  ];
  return effects.filter((effect) => typeof effect === 'string');
}
