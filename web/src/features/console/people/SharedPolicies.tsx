import { Plus, Trash2 } from 'lucide-react';
import { t } from '../../../lib/i18n';
import { displayName, Name } from '../../../ui';
import { admin, adminQuery, ConfirmChange, DialogButton, PagedTable, type Column } from '../shared';
import { OpenPolicyButton, PolicyDialog, type Policy } from './PolicyDialog';

const save = (policy: Policy) => admin.POST('/v1/policies', { body: policy });

function Actions({ policy }: { policy: Policy }) {
  const name = displayName(policy.name);
  const remove = (onClose: () => void) => (
    <ConfirmChange
      title={t('Delete the policy “{name}”?', { name })}
      confirmLabel={t('Delete')}
      onConfirm={() => admin.DELETE('/v1/policies/{policy}', { params: { path: { policy: policy.name } } })}
      onClose={onClose}
    >
      {t('Only a policy that is attached to nobody can be deleted. This cannot be undone.')}
    </ConfirmChange>
  );
  return (
    <div className="row">
      <OpenPolicyButton policy={policy} onSave={save} />
      <DialogButton
        variant="ghost"
        className="button-icon"
        icon={Trash2}
        aria-label={t('Delete {name}', { name })}
        dialog={remove}
      />
    </div>
  );
}

const COLUMNS: Column<Policy>[] = [
  { title: t('Policy'), sort: ({ name }) => name, cell: ({ name }) => <Name>{name}</Name> },
  { title: t('Actions'), kind: 'actions', cell: (policy) => <Actions policy={policy} /> },
];

export function SharedPolicies() {
  return (
    <>
      <div className="section-header">
        <p className="section-title muted">
          {t('Attach a shared policy on a user’s page. A change applies to everyone who has it.')}
        </p>
        <DialogButton icon={Plus} dialog={(onClose) => <PolicyDialog onSave={save} onClose={onClose} />}>
          {t('New policy')}
        </DialogButton>
      </div>
      <PagedTable
        label={t('Shared policies')}
        query={(query) => adminQuery('/v1/policies', { query })}
        searchLabel={t('Search policies')}
        columns={COLUMNS}
        rowKey={({ name }) => name}
        empty={t('There are no shared policies.')}
      />
    </>
  );
}
