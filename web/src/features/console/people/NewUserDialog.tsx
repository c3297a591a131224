import { useState } from 'react';
import { unwrap, type AdminSchemas } from '../../../api';
import { t } from '../../../lib/i18n';
import { navigate } from '../../../lib/router';
import { Checkbox, Select, TextField, toastError } from '../../../ui';
import { admin, ChangeDialog } from '../shared';
import { invite, useHasMail, type Invitation } from './invitations';
import { userUrl } from './model';
import type { DialogProps } from './parts';

const METHODS = [
  { value: 'invitation', label: t('Invite with a link') },
  { value: 'password', label: t('Set a password now') },
  { value: 'none', label: t('S3 keys only') },
] as const;

export function NewUserDialog({
  onInvited,
  onClose,
}: DialogProps & { onInvited: (invitation: Invitation) => void }) {
  const [name, setName] = useState('');
  const [fullName, setFullName] = useState('');
  const [email, setEmail] = useState('');
  const [method, setMethod] = useState<(typeof METHODS)[number]['value']>('invitation');
  const [password, setPassword] = useState('');
  const [space, setSpace] = useState(true);
  const [wantsMail, setWantsMail] = useState(true);
  const hasMail = useHasMail();
  const canMail = hasMail && email.trim() !== '';

  async function create() {
    const body: AdminSchemas['UserOrder'] = {
      name: name.trim(),
      display_name: fullName.trim() || undefined,
      email: email.trim() || undefined,
      password: method === 'password' ? password : undefined,
      space: space && method !== 'none',
    };
    const user = await unwrap(admin.POST('/v1/users', { body }));
    // The user exists now, so a link that fails must not keep this form open.
    if (method === 'invitation') await invite(user, canMail && wantsMail).then(onInvited, toastError);
    navigate(userUrl(user.name));
  }

  return (
    <ChangeDialog title={t('New user')} submitLabel={t('Create')} onSubmit={create} onClose={onClose}>
      <TextField
        label={t('User name')}
        hint={t('It cannot be changed later.')}
        autoComplete="off"
        value={name}
        onChange={setName}
        isRequired
        autoFocus
      />
      <TextField
        label={t('Full name (optional)')}
        autoComplete="off"
        value={fullName}
        onChange={setFullName}
      />
      <TextField
        label={t('Email (optional)')}
        hint={
          hasMail && method === 'invitation'
            ? t('With an address, the invitation can be sent by mail.')
            : undefined
        }
        type="email"
        autoComplete="off"
        value={email}
        onChange={setEmail}
      />
      <Select label={t('Sign-in')} value={method} options={METHODS} onChange={setMethod} />
      {method === 'invitation' && canMail && (
        <Checkbox isSelected={wantsMail} onChange={setWantsMail}>
          {t('Send the invitation by mail')}
        </Checkbox>
      )}
      {method === 'password' && (
        <TextField
          label={t('Password')}
          type="password"
          autoComplete="new-password"
          hint={t('At least 8 characters.')}
          minLength={8}
          value={password}
          onChange={setPassword}
          isRequired
        />
      )}
      {method !== 'none' && (
        <Checkbox isSelected={space} onChange={setSpace}>
          {t('Create the personal space now')}
        </Checkbox>
      )}
    </ChangeDialog>
  );
}
