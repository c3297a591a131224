import { t } from '../../../lib/i18n';
import { admin, ChangeButton, ConfirmChange, DialogButton, Facts, Section, useAdminChange } from '../shared';
import { invite, useHasMail, type Invitation } from './invitations';
import { signInMethod, type User } from './model';

export function UserSignIn({ user, onInvited }: { user: User; onInvited: (invitation: Invitation) => void }) {
  const link = useAdminChange(() => invite(user, false).then(onInvited));
  const mail = useAdminChange(() => invite(user, true).then(onInvited));
  const canMail = useHasMail() && !!user.email;
  const isLocal = user.issuer == null;
  const resetTwoStep = (onClose: () => void) => (
    <ConfirmChange
      title={t('Reset two-step verification of {name}?', { name: user.name })}
      confirmLabel={t('Reset')}
      onConfirm={() => admin.POST('/v1/users/{user}/reset-totp', { params: { path: { user: user.name } } })}
      done={t('Two-step verification is reset.')}
      onClose={onClose}
    >
      {t(
        'Their authenticator app and recovery codes stop working. Anyone with their password can then sign in, so make sure that the request comes from them.',
      )}
    </ConfirmChange>
  );
  return (
    <Section
      title={t('Sign-in')}
      actions={
        isLocal && (
          <>
            {canMail && (
              <ChangeButton isPending={mail.isPending} onPress={() => mail.mutate()}>
                {user.has_password ? t('Send reset link') : t('Send invitation')}
              </ChangeButton>
            )}
            <ChangeButton isPending={link.isPending} onPress={() => link.mutate()}>
              {user.has_password ? t('Password reset link') : t('Invitation link')}
            </ChangeButton>
          </>
        )
      }
    >
      <Facts
        facts={[
          [t('Method'), signInMethod(user)],
          [t('Provider'), user.issuer !== 'ldap' && user.issuer],
          [t('Two-step verification'), isLocal && (user.totp ? t('On') : t('Off'))],
        ]}
      />
      {!isLocal && (
        <p className="muted small">{t('The provider manages this user’s password and second factor.')}</p>
      )}
      {user.totp && (
        <div>
          <DialogButton dialog={resetTwoStep}>{t('Reset two-step verification')}</DialogButton>
        </div>
      )}
    </Section>
  );
}
