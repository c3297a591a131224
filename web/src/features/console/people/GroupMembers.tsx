import { UserPlus } from 'lucide-react';
import { useState } from 'react';
import { queryClient, spacesQuery, type AdminSchemas } from '../../../api';
import { t } from '../../../lib/i18n';
import { Notice } from '../../../ui';
import {
  admin,
  adminQuery,
  ChangeDialog,
  ConfirmChange,
  DialogButton,
  PagedTable,
  Section,
  type Column,
} from '../shared';
import type { Group } from './model';
import { NameField } from './NameField';
import { UserLink, type DialogProps } from './parts';

type Member = AdminSchemas['GroupMember'];

async function changeMembers(group: string, action: 'add-member' | 'remove-member', user: string) {
  await admin.POST(`/v1/user-groups/{group}/${action}`, { params: { path: { group } }, body: { user } });
  // The administrator may be that member.
  void queryClient.invalidateQueries(spacesQuery);
}

function AddDialog({ group, onClose }: DialogProps & { group: string }) {
  const [user, setUser] = useState('');
  return (
    <ChangeDialog
      title={t('Add a member to {group}', { group })}
      submitLabel={t('Add')}
      onSubmit={() => changeMembers(group, 'add-member', user.trim())}
      onClose={onClose}
    >
      <p>{t('A member gets the group’s team spaces and everything that is shared with it.')}</p>
      <NameField kind="user" label={t('User name')} value={user} onChange={setUser} isRequired />
    </ChangeDialog>
  );
}

function RemoveButton({ group, member: { name, mapped } }: { group: string; member: Member }) {
  const dialog = (onClose: () => void) => (
    <ConfirmChange
      title={t('Remove {name} from {group}?', { name, group })}
      confirmLabel={t('Remove')}
      onConfirm={() => changeMembers(group, 'remove-member', name)}
      onClose={onClose}
    >
      <p>{t('They lose the group’s team spaces and shared folders at once.')}</p>
      {mapped && (
        <Notice tone="warning">
          {t('Remove them from the group at the provider too. Otherwise their next sign-in adds them again.')}
        </Notice>
      )}
    </ConfirmChange>
  );
  return (
    <DialogButton aria-label={t('Remove {name}', { name })} dialog={dialog}>
      {t('Remove')}
    </DialogButton>
  );
}

export function GroupMembers({ group: { name, members } }: { group: Group }) {
  const columns: Column<Member>[] = [
    { title: t('User'), sort: ({ name }) => name, cell: (member) => <UserLink user={member} /> },
    {
      title: t('Added by'),
      sort: ({ mapped }) => Number(mapped),
      cell: ({ mapped }) => (mapped ? t('A sign-on mapping') : t('An administrator')),
      desktopOnly: true,
    },
    { title: t('Actions'), kind: 'actions', cell: (member) => <RemoveButton group={name} member={member} /> },
  ];
  return (
    <Section
      title={t('Members')}
      description={t('{count, plural, one {# member} other {# members}}', { count: members })}
      actions={
        <DialogButton icon={UserPlus} dialog={(onClose) => <AddDialog group={name} onClose={onClose} />}>
          {t('Add member')}
        </DialogButton>
      }
    >
      <PagedTable
        label={t('Members')}
        query={(query) => adminQuery('/v1/user-groups/{group}/members', { path: { group: name }, query })}
        searchLabel={t('Search members')}
        columns={columns}
        rowKey={(member) => member.name}
        empty={t('No members yet. Add them here, or map a provider’s group on the Sign-on page.')}
      />
    </Section>
  );
}
