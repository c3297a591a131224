// Links with which a user chooses a password: the first one, or a new one.
import { formatDateTime } from '../../../lib/format';
import { CopyField } from '../../../ui';
import { SecretDialog } from '../../account/parts';
import { admin } from '../shared';
import { userPath, type User } from './model';
import type { DialogProps } from './parts';

export interface Invitation {
  user: User;
  path: string;
  expires_ms: number;
}

export async function invite(user: User): Promise<Invitation> {
  return { ...(await admin<Omit<Invitation, 'user'>>('POST', `${userPath(user.name)}/invite`)), user };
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
