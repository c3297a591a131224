import { Plus } from 'lucide-react';
import { useState } from 'react';
import { displayName, ErrorNotice, Name } from '../../../ui';
import { ChangeDialog, ConfirmChange, Section, Table, useAdminQuery, type Column } from '../shared';
import { changeUser, userPath, type User } from './model';
import { NameField } from './NameField';
import { DialogButton, type DialogProps } from './parts';
import { OpenPolicyButton, PolicyDialog, type Policy } from './PolicyDialog';

interface Row {
  name: string;
  isShared: boolean;
}

function RemoveButton({ user, row: { name, isShared } }: { user: string; row: Row }) {
  const verb = isShared ? 'Detach' : 'Delete';
  const dialog = (onClose: () => void) => (
    <ConfirmChange
      title={`${verb} the policy “${displayName(name)}”?`}
      confirmLabel={verb}
      onConfirm={() => changeUser(user, isShared ? { detach: name } : { delete_policy: name })}
      onClose={onClose}
    >
      What it allows and what it denies stop applying to {user} at once.{' '}
      {isShared ? 'Other users keep it.' : 'This cannot be undone.'}
    </ConfirmChange>
  );
  return (
    <DialogButton aria-label={`${verb} ${displayName(name)}`} dialog={dialog}>
      {verb}
    </DialogButton>
  );
}

function AttachDialog({ user, onClose }: DialogProps & { user: string }) {
  const [name, setName] = useState('');
  return (
    <ChangeDialog
      title="Attach a shared policy"
      submitLabel="Attach"
      onSubmit={() => changeUser(user, { attach: name.trim() })}
      onClose={onClose}
    >
      <NameField kind="policy" label="Policy name" value={name} onChange={setName} isRequired />
    </ChangeDialog>
  );
}

export function UserPolicies({ user }: { user: User }) {
  const rows = [
    ...user.policies.map((name) => ({ name, isShared: false })),
    ...user.attached.map((name) => ({ name, isShared: true })),
  ];
  const save = ({ name, document }: Policy) => changeUser(user.name, { put_policy: [name, document] });
  const own = useAdminQuery<Policy[]>(`${userPath(user.name)}/policies`, {
    enabled: user.policies.length > 0,
  });
  function actions(row: Row) {
    const policy = row.isShared ? undefined : own.data?.find(({ name }) => name === row.name);
    return (
      <div className="row">
        {policy && <OpenPolicyButton policy={policy} onSave={save} />}
        <RemoveButton user={user.name} row={row} />
      </div>
    );
  }
  const columns: Column<Row>[] = [
    { title: 'Policy', cell: ({ name }) => <Name>{name}</Name> },
    {
      title: 'Kind',
      cell: ({ isShared }) => (isShared ? 'Shared' : 'Only for this user'),
      desktopOnly: true,
    },
    { title: 'Actions', kind: 'actions', cell: actions },
  ];
  return (
    <Section
      title="Policies"
      description="They allow or deny S3 actions."
      actions={
        <>
          <DialogButton dialog={(onClose) => <AttachDialog user={user.name} onClose={onClose} />}>
            Attach policy
          </DialogButton>
          <DialogButton icon={Plus} dialog={(onClose) => <PolicyDialog onSave={save} onClose={onClose} />}>
            New policy
          </DialogButton>
        </>
      }
    >
      <Table
        label="Policies"
        columns={columns}
        rows={rows}
        rowKey={({ name, isShared }) => `${isShared ? 'shared' : 'own'}/${name}`}
        empty="This user has no policies."
      />
      <ErrorNotice error={own.error} />
    </Section>
  );
}
