import { useMutation, useQuery } from '@tanstack/react-query';
import { X } from 'lucide-react';
import { useState } from 'react';
import { isTeamSpace, queryClient, type Role, type Schemas, type Space } from '../../api';
import { formatList } from '../../lib/format';
import { t } from '../../lib/i18n';
import { baseName, isWithin } from '../../lib/paths';
import {
  Badge,
  Button,
  ConfirmDialog,
  Dialog,
  displayName,
  ErrorState,
  IconButton,
  Name,
  Notice,
  Select,
  Skeleton,
  toast,
  toastError,
} from '../../ui';
import { AddPeopleForm } from './AddPeopleForm';
import {
  accessQuery,
  liftRestriction,
  membersQuery,
  peopleQuery,
  putRestriction,
  restrictionsQuery,
  ROLES,
} from './queries';
import { loginOf, PersonIcon, personLabel } from './Suggestions';

type Member = Schemas['RestrictionMember'];

/** The listed users and groups that are no members of the space and have no share. */
function withoutAccess(access: Schemas['ItemAccess'] | undefined): string[] {
  const grants = access?.grants.filter(({ reason, suspended }) => reason === 'restriction' && suspended);
  return grants?.map(({ who }) => who.user) ?? [];
}

/** The list is saved as a whole, so that nobody on it loses the folder while it is being written. */
export function RestrictDialog({
  space,
  path,
  onClose,
}: {
  space: Space;
  path: string;
  onClose: () => void;
}) {
  const { data, error, refetch } = useQuery(restrictionsQuery(space));
  const access = useQuery(accessQuery(space, path)).data;
  const [draft, setDraft] = useState<Member[]>();
  const [isLifting, setLifting] = useState(false);
  const name = displayName(baseName(path));
  const around = data?.filter((other) => !other.in_trash && isWithin(path, other.path)) ?? [];
  const saved = around.find((other) => other.path === path)?.members;
  const outer = around.findLast((other) => other.path !== path);
  const members = draft ?? saved ?? [];
  const edit = (change: (old: Member[]) => Member[]) => setDraft((old) => change(old ?? members));

  async function add(user: string, role: Role) {
    const found = await queryClient.query(peopleQuery(user)).catch(() => undefined);
    const display_name = found?.matches.find((match) => match.user === user)?.display_name ?? user;
    edit((old) => [...old.filter((other) => other.user !== user), { user, display_name, role }]);
  }
  const save = useMutation({
    mutationFn: () => putRestriction(space, path, members),
    onSuccess: () => {
      setDraft(undefined);
      toast(t('“{name}” is restricted.', { name }));
      // The dialog stays open if it has to mark somebody.
      if (withoutAccess(queryClient.getQueryData(accessQuery(space, path).queryKey)).length === 0) onClose();
    },
    onError: toastError,
  });
  async function lift() {
    await liftRestriction(space, path);
    toast(t('The restriction of “{name}” is lifted.', { name }));
    onClose();
  }

  const isSaved = saved !== undefined && draft === undefined;
  const footer = data && (
    <>
      {saved && <Button onPress={() => setLifting(true)}>{t('Lift restriction')}</Button>}
      {!saved && <Button onPress={onClose}>{t('Cancel')}</Button>}
      <Button variant="primary" isPending={save.isPending} onPress={isSaved ? onClose : () => save.mutate()}>
        {isSaved
          ? t('Done')
          : saved
            ? t('Save')
            : members.length > 0
              ? t('Restrict')
              : isTeamSpace(space)
                ? t('Restrict to managers')
                : t('Restrict to me')}
      </Button>
    </>
  );
  return (
    <Dialog title={t('Restrict access to “{name}”', { name })} wide footer={footer} onClose={onClose}>
      {data ? (
        <div className="stack sharing-access">
          <p className="muted">
            {t(
              'Only the people on this list can open the folder. Their role here replaces their role in the space.',
            )}
          </p>
          <AddPeopleForm roles={ROLES} submitLabel={t('Add')} onAdd={add} />
          {members.length === 0 ? (
            <p className="muted">{t('Nobody is on the list yet.')}</p>
          ) : (
            <ul className="list" aria-label={t('People on the list')}>
              {members.map((member) => (
                <MemberRow
                  key={member.user}
                  member={member}
                  hasAccess={!withoutAccess(access).includes(member.user)}
                  onRole={(role) =>
                    edit((old) => old.map((one) => (one === member ? { ...one, role } : one)))
                  }
                  onRemove={() => edit((old) => old.filter((one) => one !== member))}
                />
              ))}
            </ul>
          )}
          {outer && (
            <Notice tone="warning">
              {t('“{name}” above it is restricted too. People must be on both lists.', {
                name: displayName(baseName(outer.path)),
              })}
            </Notice>
          )}
          <Effects space={space} />
        </div>
      ) : error ? (
        <ErrorState error={error} onRetry={refetch} />
      ) : (
        <Skeleton rows={3} />
      )}
      {isLifting && (
        <ConfirmDialog
          title={t('Lift the restriction of “{name}”?', { name })}
          confirmLabel={t('Lift restriction')}
          danger
          onConfirm={lift}
          onClose={() => setLifting(false)}
        >
          {t(
            'Everyone with access to the folder above can then open it. This also opens its history: earlier versions, deleted files and activity. Its shares and public links work again.',
          )}
        </ConfirmDialog>
      )}
    </Dialog>
  );
}

function Effects({ space }: { space: Space }) {
  const { data } = useQuery({ ...membersQuery(space), enabled: isTeamSpace(space) });
  const managers = data?.filter(({ role }) => role === 'manager').map(({ who }) => personLabel(who));
  return (
    <Notice>
      {!isTeamSpace(space)
        ? t('As the owner, you always keep access.')
        : managers
          ? t('The managers of the space always keep access: {names}.', { names: formatList(managers) })
          : t('The managers of the space always keep access.')}{' '}
      {t('Public download links do not work in a restricted folder. Upload links do.')}
    </Notice>
  );
}

interface MemberRowProps {
  member: Member;
  hasAccess: boolean;
  onRole: (role: Role) => void;
  onRemove: () => void;
}

function MemberRow({ member, hasAccess, onRole, onRemove }: MemberRowProps) {
  const name = personLabel(member);
  const login = loginOf(member);
  return (
    <li className="list-row sharing-grant">
      <PersonIcon user={member.user} />
      <div className="grow">
        <div className="row wrap">
          <Name>{name}</Name>
          {login && <Name className="muted small">{login}</Name>}
          {!hasAccess && <Badge tone="warning">{t('Has no access')}</Badge>}
        </div>
        {!hasAccess && (
          <p className="muted small">{t('Must also be a member of the space, or have a share.')}</p>
        )}
      </div>
      <Select<Role>
        label={t('Role of {name}', { name })}
        hideLabel
        value={member.role}
        options={ROLES}
        onChange={onRole}
      />
      <IconButton label={t('Remove {name}', { name })} icon={X} onPress={onRemove} />
    </li>
  );
}
