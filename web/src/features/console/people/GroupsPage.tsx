import { Plus } from 'lucide-react';
import { useState } from 'react';
import { Link } from 'react-aria-components';
import { unwrap } from '../../../api';
import { t } from '../../../lib/i18n';
import { navigate, useLocation } from '../../../lib/router';
import { Name, Page, TextField } from '../../../ui';
import { admin, adminQuery, ChangeDialog, DialogButton, PagedTable, type Column } from '../shared';
import { GroupPage } from './GroupPage';
import { groupUrl, usageText, type Group } from './model';
import type { DialogProps } from './parts';

const COLUMNS: Column<Group>[] = [
  {
    title: t('Group'),
    sort: ({ name }) => name,
    cell: ({ name }) => (
      <Link href={groupUrl(name)}>
        <Name>{name}</Name>
      </Link>
    ),
  },
  {
    title: t('Members'),
    sort: ({ members }) => members,
    kind: 'number',
    cell: ({ members }) => members.toLocaleString(),
  },
  {
    title: t('Quota'),
    sort: ({ quota }) => quota,
    kind: 'number',
    cell: (group) => (group.quota == null ? <span className="muted">{t('None')}</span> : usageText(group)),
  },
];

export function GroupsPage() {
  const name = useLocation().searchParams.get('group');
  if (name) return <GroupPage key={name} name={name} />;
  return (
    <Page
      title={t('Groups')}
      description={t('Share a folder with a whole group, or make it a member of a team space.')}
      actions={
        <DialogButton
          variant="primary"
          icon={Plus}
          dialog={(onClose) => <NewGroupDialog onClose={onClose} />}
        >
          {t('New group')}
        </DialogButton>
      }
    >
      <PagedTable
        label={t('Groups')}
        query={(query) => adminQuery('/v1/user-groups', { query })}
        searchLabel={t('Search groups')}
        columns={COLUMNS}
        rowKey={(group) => group.name}
        empty={t('There are no groups yet.')}
      />
    </Page>
  );
}

function NewGroupDialog({ onClose }: DialogProps) {
  const [name, setName] = useState('');
  async function create() {
    const group = await unwrap(admin.POST('/v1/user-groups', { body: { name: name.trim() } }));
    navigate(groupUrl(group.name));
  }
  return (
    <ChangeDialog title={t('New group')} submitLabel={t('Create')} onSubmit={create} onClose={onClose}>
      <TextField
        label={t('Group name')}
        hint={t('Users can share with it. It cannot be changed later.')}
        autoComplete="off"
        value={name}
        onChange={setName}
        isRequired
        autoFocus
      />
    </ChangeDialog>
  );
}
