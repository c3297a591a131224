import { admin, ChangeButton, ConfirmChange, DialogButton, Facts, Section, useAdminChange } from '../shared';
import { invite, type Invitation } from './invitations';
import { signInMethod, type User } from './model';

export function UserSignIn({ user, onInvited }: { user: User; onInvited: (invitation: Invitation) => void }) {
  const link = useAdminChange(() => invite(user).then(onInvited));
  const isLocal = user.issuer == null;
  const resetTwoStep = (onClose: () => void) => (
    <ConfirmChange
      title={`Reset two-step verification of ${user.name}?`}
      confirmLabel="Reset"
      onConfirm={() => admin.POST('/v1/users/{user}/reset-totp', { params: { path: { user: user.name } } })}
      done="Two-step verification is reset."
      onClose={onClose}
    >
      Their authenticator app and recovery codes stop working. Anyone with their password can then sign in, so
      make sure that the request comes from them.
    </ConfirmChange>
  );
  return (
    <Section
      title="Sign-in"
      actions={
        isLocal && (
          <ChangeButton isPending={link.isPending} onPress={() => link.mutate()}>
            {user.has_password ? 'Password reset link' : 'Invitation link'}
          </ChangeButton>
        )
      }
    >
      <Facts
        facts={[
          ['Method', signInMethod(user)],
          ['Provider', user.issuer !== 'ldap' && user.issuer],
          ['Two-step verification', isLocal && (user.totp ? 'On' : 'Off')],
        ]}
      />
      {!isLocal && (
        <p className="muted small">The provider manages this user’s password and second factor.</p>
      )}
      {user.totp && (
        <div>
          <DialogButton dialog={resetTwoStep}>Reset two-step verification</DialogButton>
        </div>
      )}
    </Section>
  );
}
