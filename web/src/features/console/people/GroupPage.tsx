import { Plus } from 'lucide-react';
import { useState } from 'react';
import { groupSubject, queryClient, spacesQuery } from '../../../api';
import { t } from '../../../lib/i18n';
import { navigate, routes } from '../../../lib/router';
import { displayName, Page, TextField } from '../../../ui';
import { DisplayNameField } from '../buckets/DisplayName';
import {
  admin,
  BackLink,
  ChangeDialog,
  ConfirmChange,
  DialogButton,
  Loaded,
  Section,
  useAdminQuery,
} from '../shared';
import { Caps } from './Caps';
import { GroupMembers } from './GroupMembers';
import { setGroupQuota } from './model';
import type { DialogProps } from './parts';
import { ReceivedShares } from './shares';
import { Storage } from './Storage';

type Props = DialogProps & { group: string };

export function GroupPage({ name }: { name: string }) {
  const query = useAdminQuery('/v1/user-groups/{group}', { path: { group: name } });
  return (
    <Page
      title={displayName(name)}
      description={t('Group')}
      actions={<BackLink href={routes.groups}>{t('All groups')}</BackLink>}
    >
      <Loaded query={query} rows={6}>
        {(group) => (
          <>
            <GroupMembers group={group} />
            <Storage
              title={t('Team spaces')}
              owner={groupSubject(name)}
              usage={group}
              empty={t('No team spaces yet. They belong to the group, and stay when a member leaves.')}
              onQuota={(quota) => setGroupQuota(name, quota)}
              actions={
                <DialogButton
                  icon={Plus}
                  dialog={(onClose) => <TeamSpaceDialog group={name} onClose={onClose} />}
                >
                  {t('New team space')}
                </DialogButton>
              }
            />
            <Caps owner={groupSubject(name)} />
            <Section title={t('Shared with this group')}>
              <ReceivedShares guests={[groupSubject(name)]} empty={t('Nothing is shared with this group.')} />
            </Section>
            <Section
              title={t('Delete this group')}
              description={t('Hand over or delete its team spaces first.')}
              actions={
                <DialogButton
                  variant="danger"
                  dialog={(onClose) => <DeleteDialog group={name} onClose={onClose} />}
                >
                  {t('Delete group')}
                </DialogButton>
              }
            />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function TeamSpaceDialog({ group, onClose }: Props) {
  const [name, setName] = useState('');
  const [label, setLabel] = useState('');
  async function create() {
    const body = { name: name.trim(), display_name: label.trim() || undefined, owner: groupSubject(group) };
    await admin.POST('/v1/buckets', { body });
    void queryClient.invalidateQueries(spacesQuery);
  }
  return (
    <ChangeDialog title={t('New team space')} submitLabel={t('Create')} onSubmit={create} onClose={onClose}>
      <p>
        {t(
          'The members of {group} become its managers: they can read, change and share its files, and add other members.',
          { group },
        )}
      </p>
      <TextField
        label={t('Name')}
        hint={t('3 to 63 lower-case letters, digits or hyphens. It must be unique on this server.')}
        autoComplete="off"
        value={name}
        onChange={setName}
        isRequired
        autoFocus
      />
      <DisplayNameField value={label} onChange={setLabel} />
    </ChangeDialog>
  );
}

function DeleteDialog({ group, onClose }: Props) {
  async function remove() {
    await admin.DELETE('/v1/user-groups/{group}', { params: { path: { group } } });
    navigate(routes.groups, { replace: true });
  }
  return (
    <ConfirmChange
      title={t('Delete the group {group}?', { group })}
      confirmLabel={t('Delete')}
      onConfirm={remove}
      done={t('Deleted the group {group}.', { group })}
      onClose={onClose}
    >
      {t(
        'Its members lose everything that is shared with it, at once. Their accounts stay. This cannot be undone, and the name cannot be used again.',
      )}
    </ConfirmChange>
  );
}
