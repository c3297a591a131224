// Links with which a user chooses a password: the first one, or a new one.
import { unwrap, type AdminSchemas } from '../../../api';
import { withBase } from '../../../lib/base';
import { asSentence, formatDateTime } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { CopyField, displayName, Notice } from '../../../ui';
import { SecretDialog } from '../../account/parts';
import { admin, useAdminQuery } from '../shared';
import type { User } from './model';
import type { DialogProps } from './parts';

export type Invitation = AdminSchemas['InvitationShown'] & { user: User };

/** False too while the answer is unknown: a link can always be passed on by hand. */
export function useHasMail(): boolean {
  return !!useAdminQuery('/v1/mail', {}).data?.settings;
}

export async function invite(user: User, byMail: boolean): Promise<Invitation> {
  const params = { path: { user: user.name } };
  const link = await unwrap(admin.POST('/v1/users/{user}/invite', { params, body: { send_mail: byMail } }));
  return { ...link, user };
}

export function InvitationDialog({ invitation, onClose }: DialogProps & { invitation: Invitation }) {
  const { user, path, url, expires_ms, mail_queued, mail_error } = invitation;
  return (
    <SecretDialog
      title={
        user.has_password
          ? t('Reset link for {name}', { name: user.name })
          : t('Invite {name}', { name: user.name })
      }
      onClose={onClose}
    >
      {mail_error && (
        <Notice tone="warning">
          {t('The mail was not sent. {reason}', { reason: asSentence(mail_error) })}
        </Notice>
      )}
      <p className="people-wrap">
        {mail_queued
          ? t('The link is on its way to {address}. You can also pass it on yourself, in private.', {
              address: displayName(user.email ?? ''),
            })
          : t('Send this link to {name} in private.', { name: user.name })}{' '}
        {t('Anyone who opens it can choose the account’s password.')}{' '}
        {user.has_password && t('The old password works until then.')}
      </p>
      <CopyField
        label={t('Link')}
        value={url ?? location.origin + withBase(path)}
        hint={t('It works once, until {time}, and replaces any earlier link.', {
          time: formatDateTime(expires_ms),
        })}
      />
    </SecretDialog>
  );
}
