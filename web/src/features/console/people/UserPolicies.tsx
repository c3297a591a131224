import { Plus } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import { t } from '../../../lib/i18n';
import { displayName, ErrorNotice, Name, Notice } from '../../../ui';
import {
  ChangeDialog,
  ConfirmChange,
  DialogButton,
  Section,
  Table,
  useAdminQuery,
  type Column,
} from '../shared';
import { changeUser, type User } from './model';
import { NameField } from './NameField';
import type { DialogProps } from './parts';
import { OpenPolicyButton, PolicyDialog, type Policy } from './PolicyDialog';

interface Row {
  name: string;
  isShared: boolean;
}

function RemoveButton({
  user,
  row: { name, isShared },
  isLast,
}: {
  user: string;
  row: Row;
  isLast: boolean;
}) {
  const verb = isShared ? t('Detach') : t('Delete');
  const dialog = (onClose: () => void) => (
    <ConfirmChange
      title={
        isShared
          ? t('Detach the policy “{name}”?', { name: displayName(name) })
          : t('Delete the policy “{name}”?', { name: displayName(name) })
      }
      confirmLabel={verb}
      onConfirm={() => changeUser(user, isShared ? { detach: name } : { delete_policy: name })}
      onClose={onClose}
    >
      <p>
        {t('Its permissions and restrictions stop applying to {user} at once.', { user })}{' '}
        {isShared ? t('Other users keep it.') : t('This cannot be undone.')}
      </p>
      {isLast && (
        <Notice tone="warning">
          {t('Without any policy, {user} has full access to their own spaces and buckets.', { user })}
        </Notice>
      )}
    </ConfirmChange>
  );
  return (
    <DialogButton
      aria-label={
        isShared
          ? t('Detach {name}', { name: displayName(name) })
          : t('Delete {name}', { name: displayName(name) })
      }
      dialog={dialog}
    >
      {verb}
    </DialogButton>
  );
}

function AttachDialog({ user, warning, onClose }: DialogProps & { user: string; warning: ReactNode }) {
  const [name, setName] = useState('');
  return (
    <ChangeDialog
      title={t('Attach a shared policy')}
      submitLabel={t('Attach')}
      onSubmit={() => changeUser(user, { attach: name.trim() })}
      onClose={onClose}
    >
      {warning}
      <NameField kind="policy" label={t('Policy name')} value={name} onChange={setName} isRequired />
    </ChangeDialog>
  );
}

export function UserPolicies({ user }: { user: User }) {
  const rows = [
    ...user.policies.map((name) => ({ name, isShared: false })),
    ...user.attached.map((name) => ({ name, isShared: true })),
  ];
  const save = ({ name, document }: Policy) => changeUser(user.name, { put_policy: [name, document] });
  const own = useAdminQuery(
    '/v1/users/{user}/policies',
    { path: { user: user.name } },
    { enabled: user.policies.length > 0 },
  );
  const warning = rows.length === 0 && (
    <Notice tone="warning">
      {t('With a first policy, {name} loses all access that it does not allow, also to their own spaces.', {
        name: user.name,
      })}
    </Notice>
  );
  function actions(row: Row) {
    const policy = row.isShared ? undefined : own.data?.find(({ name }) => name === row.name);
    return (
      <div className="row">
        {policy && <OpenPolicyButton policy={policy} onSave={save} />}
        <RemoveButton user={user.name} row={row} isLast={rows.length === 1} />
      </div>
    );
  }
  const columns: Column<Row>[] = [
    { title: t('Policy'), cell: ({ name }) => <Name>{name}</Name> },
    {
      title: t('Kind'),
      cell: ({ isShared }) => (isShared ? t('Shared policy') : t('Only for this user')),
      desktopOnly: true,
    },
    { title: t('Actions'), kind: 'actions', cell: actions },
  ];
  return (
    <Section
      title={t('Policies')}
      description={t('A user with policies can do only what they allow, also in the web app.')}
      actions={
        <>
          <DialogButton
            dialog={(onClose) => <AttachDialog user={user.name} warning={warning} onClose={onClose} />}
          >
            {t('Attach policy')}
          </DialogButton>
          <DialogButton
            icon={Plus}
            dialog={(onClose) => <PolicyDialog warning={warning} onSave={save} onClose={onClose} />}
          >
            {t('New policy')}
          </DialogButton>
        </>
      }
    >
      <Table
        label={t('Policies')}
        columns={columns}
        rows={rows}
        rowKey={({ name, isShared }) => `${isShared ? 'shared' : 'own'}/${name}`}
        empty={t('No policies. This user has full access to their own spaces and buckets.')}
      />
      <ErrorNotice error={own.error} />
    </Section>
  );
}
