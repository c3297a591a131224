import { useMutation } from '@tanstack/react-query';
import { X } from 'lucide-react';
import type { ReactNode } from 'react';
import { useUser, type Role, type Schemas, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { Badge, Button, IconButton, Name, Select, toast, toastError } from '../../ui';
import { GuestEnd } from './access';
import { adoptShare, putShare, removeShare, ROLES } from './queries';
import { useSharesAsTeam } from './rule';
import { loginOf, PersonIcon, personLabel } from './Suggestions';

interface RowProps {
  space: Space;
  share: Schemas['Share'];
  guest?: Schemas['Guest'];
  /** What is shared, where the list covers several items. */
  children?: ReactNode;
}

/** Why a share gives nothing, unless its issuer has left. Adopting it would not help. */
function describeObstacle({
  in_trash,
  recipient_disabled,
  restricted,
}: Schemas['Share']): string | undefined {
  if (in_trash) return t('It works again if the folder is restored.');
  if (recipient_disabled) return t('The recipient’s account is disabled, or its access has ended.');
  return restricted ? t('The folder is restricted, and the recipient is not on its list.') : undefined;
}

export function ShareRow({ space, share, guest, children }: RowProps) {
  const { path, user, role, issuer, suspended, in_trash } = share;
  const me = useUser()?.name;
  const asTeam = useSharesAsTeam(space);
  const isManager = space.role === 'owner';
  const obstacle = describeObstacle(share);
  const name = personLabel(share);
  const login = loginOf(share);
  const by = personLabel({ user: issuer, display_name: share.issuer_display_name });
  const change = useMutation({
    mutationFn: (next: Role) => putShare(space, path, user, next),
    onError: toastError,
  });
  const undo = { label: t('Undo'), onAction: () => void putShare(space, path, user, role).catch(toastError) };
  const remove = useMutation({
    mutationFn: () => removeShare(space, path, user),
    onSuccess: () =>
      toast(t('Stopped sharing with {name}.', { name }), { action: suspended ? undefined : undo }),
    onError: toastError,
  });
  const adopt = useMutation({
    mutationFn: () => adoptShare(space, path, user),
    onSuccess: () =>
      toast(
        asTeam
          ? t('The share with {name} now belongs to the team.', { name })
          : t('The share with {name} works again, in your name.', { name }),
      ),
    onError: toastError,
  });
  return (
    <li className="list-row">
      <PersonIcon user={user} />
      <div className="grow">
        <div className="row wrap">
          <Name>{name}</Name>
          {login && <Name className="muted small">{login}</Name>}
          {guest && <Badge tone="accent">{t('Guest')}</Badge>}
          {suspended && (
            <Badge tone="warning">
              {in_trash ? t('In trash') : obstacle ? t('Has no access') : t('Suspended')}
            </Badge>
          )}
        </div>
        {children}
        {guest && <GuestEnd guest={guest} />}
        {obstacle ? (
          <p className="muted small">{obstacle}</p>
        ) : suspended ? (
          <p className="muted small">
            {role === 'editor'
              ? t('Shared by {by}, who can no longer share here. Adopt it to restore editor access.', { by })
              : t('Shared by {by}, who can no longer share here. Adopt it to restore viewer access.', { by })}
          </p>
        ) : (
          issuer !== me && <p className="muted small">{t('Shared by {name}', { name: by })}</p>
        )}
        {isManager && asTeam && issuer === me && !suspended && (
          <Button className="sharing-raise" isPending={adopt.isPending} onPress={() => adopt.mutate()}>
            {t('Give to the team')}
            <span className="visually-hidden">{name}</span>
          </Button>
        )}
      </div>
      {obstacle ? null : suspended ? (
        isManager && (
          <Button
            aria-label={t('Adopt the share with {name}', { name })}
            isPending={adopt.isPending}
            onPress={() => adopt.mutate()}
          >
            {t('Adopt')}
          </Button>
        )
      ) : (
        <Select<Role>
          label={t('Role of {name}', { name })}
          hideLabel
          value={change.isPending ? change.variables : role}
          options={ROLES}
          onChange={change.mutate}
        />
      )}
      <IconButton
        label={t('Remove {name}', { name })}
        icon={X}
        isPending={remove.isPending}
        onPress={() => remove.mutate()}
      />
    </li>
  );
}
