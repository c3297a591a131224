// Links with which a user chooses a password: the first one, or a new one.
import { unwrap, type AdminSchemas } from '../../../api';
import { formatDateTime } from '../../../lib/format';
import { CopyField } from '../../../ui';
import { SecretDialog } from '../../account/parts';
import { admin } from '../shared';
import type { User } from './model';
import type { DialogProps } from './parts';

export type Invitation = AdminSchemas['InvitationShown'] & { user: User };

export async function invite(user: User): Promise<Invitation> {
  const link = await unwrap(admin.POST('/v1/users/{user}/invite', { params: { path: { user: user.name } } }));
  return { ...link, user };
}

export function InvitationDialog({ invitation, onClose }: DialogProps & { invitation: Invitation }) {
  const { user, path, expires_ms } = invitation;
  return (
    <SecretDialog
      title={user.has_password ? `Reset link for ${user.name}` : `Invite ${user.name}`}
      onClose={onClose}
    >
      <p>
        Send this link to {user.name} in private. Whoever opens it chooses the account’s password.
        {user.has_password && ' The old password works until then.'}
      </p>
      <CopyField
        label="Link"
        value={location.origin + path}
        hint={`It works once, until ${formatDateTime(expires_ms)}, and replaces any earlier link.`}
      />
    </SecretDialog>
  );
}
