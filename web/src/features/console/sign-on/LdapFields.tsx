import { t } from '../../../lib/i18n';
import { TextField } from '../../../ui';
import { CodeField, CountField } from '../shared';
import { CHECK_MINUTES, fieldsOf, type Ldap } from './settings';

const EXAMPLES = {
  url: 'ldaps://ldap.example.org',
  baseDn: 'ou=people,dc=example,dc=org',
  filter: '(sAMAccountName={user})',
};

interface LdapFieldsProps {
  value: Ldap;
  saved: Ldap | null;
  onChange: (value: Ldap) => void;
}

export function LdapFields({ value, saved, onChange }: LdapFieldsProps) {
  const field = fieldsOf(value, onChange);
  const keepsPassword = saved?.url === value.url && saved.ca === value.ca && saved.bind_dn !== '';
  return (
    <>
      <div className="sign-on-fields">
        <TextField
          label={t('Directory URL')}
          placeholder={EXAMPLES.url}
          hint={t('ldap:// uses StartTLS.')}
          inputMode="url"
          isRequired
          {...field('url')}
        />
        <TextField
          label={t('Base DN of users')}
          placeholder={EXAMPLES.baseDn}
          isRequired
          {...field('base_dn')}
        />
        <TextField
          label={t('Bind DN')}
          hint={t('The account that searches. Leave it empty to search anonymously.')}
          autoComplete="off"
          {...field('bind_dn')}
        />
        <TextField
          label={t('Bind password')}
          type="password"
          autoComplete="new-password"
          placeholder={keepsPassword ? t('Unchanged') : undefined}
          hint={t('Enter it again when you change the URL or the CA.')}
          value={value.bind_password ?? ''}
          onChange={(password) => onChange({ ...value, bind_password: password || null })}
        />
        <TextField
          label={t('User filter')}
          hint={t('For Active Directory: {filter}', { filter: EXAMPLES.filter })}
          {...field('user_filter')}
        />
        <TextField
          label={t('ID attribute')}
          hint={t('One that never changes. For Active Directory: objectGUID')}
          {...field('id_attribute')}
        />
        <TextField
          label={t('Base DN of groups')}
          hint={t('Leave it empty to use only the memberOf attribute.')}
          {...field('group_base_dn')}
        />
        <CountField
          label={t('Minutes between checks')}
          placeholder={String(CHECK_MINUTES)}
          hint={t('Each check ends the access of users who have left the directory. 0 means never.')}
          value={value.check_minutes}
          onChange={(check_minutes) => onChange({ ...value, check_minutes })}
        />
      </div>
      <CodeField label={t('CA certificates')} rows={3} {...field('ca')}>
        {t('In PEM format. Leave it empty to trust the server’s own certificate store.')}
      </CodeField>
    </>
  );
}
