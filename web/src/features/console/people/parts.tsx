// The pieces that the pages of users and groups share.
import { Link } from 'react-aria-components';
import { groupOf, ownerLabel } from '../../../api';
import { formatWhen } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { Name } from '../../../ui';
import { ROOT_OWNER } from '../buckets/bucket';
import { groupUrl, userUrl, type User } from './model';

export interface DialogProps {
  onClose: () => void;
}

/** `owner` is a user, `group:NAME` or the root account. */
export function OwnerLink({ owner }: { owner: string }) {
  if (owner === ROOT_OWNER) return <Name>{t('Root account')}</Name>;
  const group = groupOf(owner);
  return (
    <Link href={group === undefined ? userUrl(owner) : groupUrl(group)}>
      <Name>{ownerLabel(owner)}</Name>
    </Link>
  );
}

/** Who created a credential. `issuer` is named as in the audit log. */
export function Issuer({ issuer }: { issuer: string | null | undefined }) {
  if (!issuer) return <span className="muted">{t('Not recorded')}</span>;
  const [kind, ...rest] = issuer.split(':');
  const name = rest.join(':');
  if (kind === 'user') return <OwnerLink owner={name} />;
  if (kind === 'token') return <Name>{t('Admin token {name}', { name })}</Name>;
  if (kind === 'uid') return <Name>{t('Command line (uid {name})', { name })}</Name>;
  return <Name>{kind === 'iam' ? t('IAM {name}', { name: rest.at(-1) ?? '' }) : issuer}</Name>;
}

export function LastSignIn({ user: { last_sign_in_ms: ms } }: { user: User }) {
  return ms == null ? <span className="muted">{t('None recorded')}</span> : formatWhen(ms);
}

export function UserLink({ user }: { user: { name: string; display_name: string } }) {
  return (
    <>
      <Link href={userUrl(user.name)}>
        <Name>{user.name}</Name>
      </Link>
      {user.display_name && user.display_name !== user.name && (
        <Name className="muted small">{user.display_name}</Name>
      )}
    </>
  );
}
