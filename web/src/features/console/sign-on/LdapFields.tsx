import { TextField } from '../../../ui';
import { CodeField, CountField } from '../shared';
import { CHECK_MINUTES, fieldsOf, type Ldap } from './settings';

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
          label="Directory URL"
          placeholder="ldaps://ldap.example.org"
          hint="ldap:// uses StartTLS."
          inputMode="url"
          isRequired
          {...field('url')}
        />
        <TextField
          label="Base DN of users"
          placeholder="ou=people,dc=example,dc=org"
          isRequired
          {...field('base_dn')}
        />
        <TextField
          label="Bind DN"
          hint="The account that searches. Leave it empty to search anonymously."
          autoComplete="off"
          {...field('bind_dn')}
        />
        <TextField
          label="Bind password"
          type="password"
          autoComplete="new-password"
          placeholder={keepsPassword ? 'Unchanged' : undefined}
          hint="Enter it again when you change the URL or the CA."
          value={value.bind_password ?? ''}
          onChange={(password) => onChange({ ...value, bind_password: password || null })}
        />
        <TextField
          label="User filter"
          hint="For Active Directory: (sAMAccountName={user})"
          {...field('user_filter')}
        />
        <TextField
          label="ID attribute"
          hint="One that never changes. For Active Directory: objectGUID"
          {...field('id_attribute')}
        />
        <TextField
          label="Base DN of groups"
          hint="Leave it empty to use only the memberOf attribute."
          {...field('group_base_dn')}
        />
        <CountField
          label="Minutes between checks"
          placeholder={String(CHECK_MINUTES)}
          hint="Each check ends the access of users who have left the directory. 0 means never."
          value={value.check_minutes}
          onChange={(check_minutes) => onChange({ ...value, check_minutes })}
        />
      </div>
      <CodeField label="CA certificates" rows={3} {...field('ca')}>
        In PEM format. Leave it empty to trust the server’s own certificate store.
      </CodeField>
    </>
  );
}
