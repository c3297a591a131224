import { useState } from 'react';
import { queryClient, sessionQuery } from '../../../api';
import { t } from '../../../lib/i18n';
import { Notice, TextField } from '../../../ui';
import { ChangeDialog } from '../shared';
import { changeUser, type User } from './model';
import type { DialogProps } from './parts';

export function ProfileDialog({ user, onClose }: DialogProps & { user: User }) {
  const [fullName, setFullName] = useState(user.display_name);
  const [email, setEmail] = useState(user.email ?? '');
  const [name, address] = [fullName.trim() || user.name, email.trim()];
  const change = {
    display_name: name === user.display_name ? undefined : name,
    email: address === (user.email ?? '') ? undefined : address,
  };
  async function save() {
    await changeUser(user.name, change);
    // The administrator may be that user.
    void queryClient.invalidateQueries({ queryKey: sessionQuery.queryKey });
  }
  return (
    <ChangeDialog
      title={t('Name and email of {name}', { name: user.name })}
      submitLabel={t('Save')}
      isSubmitDisabled={change.display_name === undefined && change.email === undefined}
      onSubmit={save}
      done={t('The changes are saved.')}
      onClose={onClose}
    >
      <TextField
        label={t('Full name')}
        autoComplete="off"
        value={fullName}
        onChange={setFullName}
        autoFocus
      />
      <TextField
        label={t('Email')}
        type="email"
        hint={t(
          'Password reset links go to this address. Changing it ends unused invitation and reset links.',
        )}
        autoComplete="off"
        value={email}
        onChange={setEmail}
      />
      {user.issuer && <Notice>{t('This user’s provider may replace the name and the address.')}</Notice>}
    </ChangeDialog>
  );
}
