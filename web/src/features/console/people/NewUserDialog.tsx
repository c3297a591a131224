import { useState } from 'react';
import { unwrap, type AdminSchemas } from '../../../api';
import { navigate } from '../../../lib/router';
import { Checkbox, Select, TextField, toastError } from '../../../ui';
import { admin, ChangeDialog } from '../shared';
import { invite, type Invitation } from './invitations';
import { userUrl } from './model';
import type { DialogProps } from './parts';

const METHODS = [
  { value: 'invitation', label: 'Invite with a link' },
  { value: 'password', label: 'Set a password now' },
  { value: 'none', label: 'S3 keys only' },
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
    if (method === 'invitation') await invite(user).then(onInvited, toastError);
    navigate(userUrl(user.name));
  }

  return (
    <ChangeDialog title="New user" submitLabel="Create" onSubmit={create} onClose={onClose}>
      <TextField
        label="User name"
        hint="It cannot be changed later."
        autoComplete="off"
        value={name}
        onChange={setName}
        isRequired
        autoFocus
      />
      <TextField label="Full name (optional)" autoComplete="off" value={fullName} onChange={setFullName} />
      <TextField label="Email (optional)" type="email" autoComplete="off" value={email} onChange={setEmail} />
      <Select label="Sign-in" value={method} options={METHODS} onChange={setMethod} />
      {method === 'password' && (
        <TextField
          label="Password"
          type="password"
          autoComplete="new-password"
          hint="At least 8 characters."
          minLength={8}
          value={password}
          onChange={setPassword}
          isRequired
        />
      )}
      {method !== 'none' && (
        <Checkbox isSelected={space} onChange={setSpace}>
          Create the personal space now
        </Checkbox>
      )}
    </ChangeDialog>
  );
}
