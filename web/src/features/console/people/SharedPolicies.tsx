import { Plus, Trash2 } from 'lucide-react';
import { useState } from 'react';
import { Button, displayName, Name } from '../../../ui';
import { admin, ConfirmChange, PagedTable, segment, useCanChange, type Column } from '../shared';
import { DialogButton } from './parts';
import { PolicyDialog, type Policy } from './PolicyDialog';

const save = (policy: Policy) => admin('POST', '/v1/policies', policy);

function Actions({ policy }: { policy: Policy }) {
  const [isOpen, setIsOpen] = useState(false);
  const verb = useCanChange() ? 'Edit' : 'View';
  const name = displayName(policy.name);
  const remove = (onClose: () => void) => (
    <ConfirmChange
      title={`Delete the policy “${name}”?`}
      confirmLabel="Delete"
      onConfirm={() => admin('DELETE', `/v1/policies/${segment(policy.name)}`)}
      onClose={onClose}
    >
      Only a policy that is attached to nobody can be deleted. This cannot be undone.
    </ConfirmChange>
  );
  return (
    <div className="row">
      <Button aria-label={`${verb} ${name}`} onPress={() => setIsOpen(true)}>
        {verb}
      </Button>
      <DialogButton
        variant="ghost"
        className="button-icon"
        icon={Trash2}
        aria-label={`Delete ${name}`}
        dialog={remove}
      />
      {isOpen && <PolicyDialog policy={policy} onSave={save} onClose={() => setIsOpen(false)} />}
    </div>
  );
}

const COLUMNS: Column<Policy>[] = [
  { title: 'Policy', cell: ({ name }) => <Name>{name}</Name> },
  { title: 'Actions', kind: 'actions', cell: (policy) => <Actions policy={policy} /> },
];

export function SharedPolicies() {
  return (
    <>
      <div className="section-header">
        <p className="section-title muted">
          Attach a shared policy on a user’s page. A change applies to everyone who has it.
        </p>
        <DialogButton icon={Plus} dialog={(onClose) => <PolicyDialog onSave={save} onClose={onClose} />}>
          New policy
        </DialogButton>
      </div>
      <PagedTable
        label="Shared policies"
        path="/v1/policies"
        searchLabel="Search policies"
        columns={COLUMNS}
        rowKey={({ name }) => name}
        empty="There are no shared policies."
      />
    </>
  );
}
