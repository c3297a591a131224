import { useMutation, useQuery } from '@tanstack/react-query';
import { X } from 'lucide-react';
import { useState } from 'react';
import { queryClient, spaceName, spacesQuery, useUser, type Schemas, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { navigate, routes } from '../../lib/router';
import {
  Badge,
  Button,
  ConfirmDialog,
  Dialog,
  displayName,
  ErrorState,
  IconButton,
  Name,
  Select,
  Skeleton,
  toast,
  toastError,
} from '../../ui';
import { AddPeopleForm } from './AddPeopleForm';
import { membersQuery, putMember, removeMember, TEAM_ROLES } from './queries';
import { SharingRule } from './SharingRule';
import { loginOf, PersonIcon, personLabel } from './Suggestions';

export function MembersDialog({ space, onClose }: { space: Space; onClose: () => void }) {
  const { data: members, error, refetch } = useQuery(membersQuery(space));
  const mayChange = space.role === 'owner';
  return (
    <Dialog title={t('Members of “{name}”', { name: displayName(spaceName(space)) })} onClose={onClose} wide>
      <div className={mayChange ? 'stack sharing-access' : 'stack'}>
        {mayChange && (
          <AddPeopleForm
            roles={TEAM_ROLES}
            submitLabel={t('Add')}
            onAdd={(user, role) => putMember(space, user, role)}
          />
        )}
        {members ? (
          <ul className="list" aria-label={t('Members')}>
            {members.map((member) => (
              <MemberRow key={member.who.user} space={space} member={member} />
            ))}
          </ul>
        ) : error ? (
          <ErrorState error={error} onRetry={refetch} />
        ) : (
          <Skeleton rows={2} />
        )}
        <p className="muted small">
          {t(
            'A viewer can read. An editor can also change and delete. A manager can also share, and change the members. A person with several roles has the highest.',
          )}
        </p>
        <SharingRule space={space} />
      </div>
    </Dialog>
  );
}

function MemberRow({ space, member: { who, role, is_owner } }: { space: Space; member: Schemas['Member'] }) {
  const [isLeaving, setLeaving] = useState(false);
  const isMe = useUser()?.name === who.user;
  const mayChange = space.role === 'owner';
  const name = personLabel(who);
  const detail = is_owner ? t('Owns the space') : loginOf(who);
  const change = useMutation({
    mutationFn: (next: Schemas['TeamRole']) => putMember(space, who.user, next),
    onError: toastError,
  });
  const undo = { label: t('Undo'), onAction: () => void putMember(space, who.user, role).catch(toastError) };
  const remove = useMutation({
    mutationFn: () => removeMember(space, who.user),
    onSuccess: () => toast(t('Removed {name} from the members.', { name }), { action: undo }),
    onError: toastError,
  });
  async function leave() {
    await removeMember(space, who.user);
    const remains = queryClient.getQueryData(spacesQuery.queryKey)?.some(({ id }) => id === space.id);
    if (!remains) navigate(routes.home, { replace: true });
  }
  return (
    <li className="list-row">
      <PersonIcon user={who.user} />
      <div className="grow">
        <div className="row wrap">
          <Name>{name}</Name>
          {isMe && <Badge>{t('You')}</Badge>}
        </div>
        {detail && <Name className="muted small">{detail}</Name>}
      </div>
      {mayChange ? (
        <Select
          label={t('Role of {name}', { name })}
          hideLabel
          value={change.isPending ? change.variables : role}
          options={TEAM_ROLES}
          onChange={change.mutate}
        />
      ) : (
        <span className="muted small sharing-role">
          {TEAM_ROLES.find(({ value }) => value === role)?.label}
        </span>
      )}
      {mayChange ? (
        <IconButton
          label={t('Remove {name}', { name })}
          icon={X}
          isDisabled={is_owner}
          isPending={remove.isPending}
          onPress={() => (isMe ? setLeaving(true) : remove.mutate())}
        />
      ) : (
        isMe && <Button onPress={() => setLeaving(true)}>{t('Leave')}</Button>
      )}
      {isLeaving && (
        <ConfirmDialog
          title={t('Leave “{name}”?', { name: displayName(spaceName(space)) })}
          confirmLabel={t('Leave')}
          danger
          onConfirm={leave}
          onClose={() => setLeaving(false)}
        >
          {t('You keep only what your groups and shares give you. A manager can add you again.')}
        </ConfirmDialog>
      )}
    </li>
  );
}
