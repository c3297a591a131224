import { useState } from 'react';
import { Notice, Select } from '../../../ui';
import { ChangeDialog } from '../shared';
import { changeUser, ROLE_OPTIONS, type AdminRole, type User } from './model';
import type { DialogProps } from './parts';

const EFFECTS = {
  '': 'A user has their own files and what is shared with them, and cannot open the console.',
  read_only: 'A read-only administrator sees the console, but changes nothing and opens nobody’s files.',
  administrator:
    'An administrator can change the cluster, manage every account and open anyone’s files. The audit log records it.',
};

export function RoleDialog({ user, onClose }: DialogProps & { user: User }) {
  const [role, setRole] = useState<AdminRole | ''>(user.role ?? '');
  return (
    <ChangeDialog
      title={`Role of ${user.name}`}
      submitLabel="Save"
      onSubmit={() => changeUser(user.name, role ? { role } : { no_role: true })}
      done="The role is changed."
      onClose={onClose}
    >
      <Select label="Role" value={role} options={ROLE_OPTIONS} onChange={setRole} />
      <p className="muted">{EFFECTS[role]}</p>
      {user.issuer && (
        <Notice>
          If the sign-on settings map any group to a role, this user’s next sign-in replaces this choice.
        </Notice>
      )}
    </ChangeDialog>
  );
}
