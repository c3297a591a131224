import { useState } from 'react';
import { t } from '../../../lib/i18n';
import { Notice, Select } from '../../../ui';
import { ChangeDialog } from '../shared';
import { changeUser, ROLE_OPTIONS, type AdminRole, type User } from './model';
import type { DialogProps } from './parts';

const EFFECTS = {
  '': t('A user has their own files and what is shared with them, and cannot open the console.'),
  read_only: t('A read-only administrator sees the console, but changes nothing and opens nobody’s files.'),
  administrator: t(
    'An administrator can change the cluster, manage every account and open anyone’s files. The audit log records it.',
  ),
};

export function RoleDialog({ user, onClose }: DialogProps & { user: User }) {
  const [role, setRole] = useState<AdminRole | ''>(user.role ?? '');
  return (
    <ChangeDialog
      title={t('Role of {name}', { name: user.name })}
      submitLabel={t('Save')}
      onSubmit={() => changeUser(user.name, role ? { role } : { no_role: true })}
      done={t('The role is changed.')}
      onClose={onClose}
    >
      <Select label={t('Role')} value={role} options={ROLE_OPTIONS} onChange={setRole} />
      <p className="muted">{EFFECTS[role]}</p>
      {user.issuer && (
        <Notice>
          {t(
            'If the sign-on settings map any group to a role, this user’s next sign-in replaces this choice.',
          )}
        </Notice>
      )}
    </ChangeDialog>
  );
}
