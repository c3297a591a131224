import { useState } from 'react';
import type { AdminSchemas } from '../../../api';
import { formatDate, formatNumber } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { displayName, TextField } from '../../../ui';
import {
  admin,
  ChangeDialog,
  ConfirmChange,
  DialogButton,
  Loaded,
  Section,
  Status,
  Table,
  useAdminQuery,
  useCanChange,
  type Column,
} from '../shared';
import { NameCell, NewButton } from './parts';

type Key = AdminSchemas['KmsKeyShown'];

export const WRAPPERS: Record<string, string> = {
  local: t('The cluster'),
  vault: 'Vault',
  mixed: t('Partly Vault, partly the cluster'),
};

export function KeyDialog({ onCreated, onClose }: { onCreated?: (id: string) => void; onClose: () => void }) {
  const [id, setId] = useState('');
  const [description, setDescription] = useState('');
  async function create() {
    await admin.POST('/v1/kms-keys', { body: { id: id.trim(), description: description.trim() } });
    onCreated?.(id.trim());
  }
  return (
    <ChangeDialog
      title={t('New encryption key')}
      submitLabel={t('Create')}
      done={t('Key created')}
      onSubmit={create}
      onClose={onClose}
    >
      <p>{t('The cluster generates the key and never shows it. A key can be disabled, but not deleted.')}</p>
      <TextField label={t('Name')} isRequired autoFocus autoComplete="off" value={id} onChange={setId} />
      <TextField label={t('Description')} value={description} onChange={setDescription} />
    </ChangeDialog>
  );
}

const changeKey = (id: string, body: AdminSchemas['KmsKeyChange']) =>
  admin.PATCH('/v1/kms-keys/{id}', { params: { path: { id } }, body });

function RotateDialog({ id, onClose }: { id: string; onClose: () => void }) {
  return (
    <ConfirmChange
      title={t('Rotate {name}?', { name: displayName(id) })}
      confirmLabel={t('Rotate')}
      danger={false}
      done={t('Key rotated')}
      onConfirm={() => changeKey(id, { rotate: true })}
      onClose={onClose}
    >
      <p>{t('New objects use a new version of the key. Existing objects stay readable.')}</p>
    </ConfirmChange>
  );
}

function SwitchDialog({ id, enabled, onClose }: { id: string; enabled: boolean; onClose: () => void }) {
  const name = displayName(id);
  return (
    <ConfirmChange
      title={enabled ? t('Disable {name}?', { name }) : t('Enable {name}?', { name })}
      confirmLabel={enabled ? t('Disable') : t('Enable')}
      danger={enabled}
      done={t('Key saved')}
      onConfirm={() => changeKey(id, { rotate: false, enabled: !enabled })}
      onClose={onClose}
    >
      <p>{t('Objects with this key can be read and written only while it is enabled.')}</p>
    </ConfirmChange>
  );
}

const COLUMNS: Column<Key>[] = [
  {
    title: t('Name'),
    sort: ({ id }) => id,
    cell: ({ id, description, enabled }) => (
      <div className="row wrap">
        <NameCell name={id} detail={description} />
        {!enabled && <Status tone="warning">{t('Disabled')}</Status>}
      </div>
    ),
  },
  { title: t('Wrapped by'), desktopOnly: true, cell: (key) => WRAPPERS[key.wrapped_by ?? ''] },
  { title: t('Versions'), kind: 'number', desktopOnly: true, cell: (key) => formatNumber(key.versions) },
  {
    title: t('Newest version'),
    sort: ({ rotated_ms }) => rotated_ms,
    desktopOnly: true,
    cell: (key) => formatDate(key.rotated_ms),
  },
];

const ACTIONS: Column<Key> = {
  title: t('Actions'),
  kind: 'actions',
  cell: ({ id, enabled }) => (
    <div className="row">
      <DialogButton dialog={(onClose) => <RotateDialog id={id} onClose={onClose} />}>
        {t('Rotate')}
      </DialogButton>
      <DialogButton dialog={(onClose) => <SwitchDialog id={id} enabled={enabled} onClose={onClose} />}>
        {enabled ? t('Disable') : t('Enable')}
      </DialogButton>
    </div>
  ),
};

export function EncryptionKeys() {
  const query = useAdminQuery('/v1/kms-keys', {});
  const columns = useCanChange() ? [...COLUMNS, ACTIONS] : COLUMNS;
  const title = t('Encryption keys');
  return (
    <Section
      title={title}
      description={t('For SSE-KMS. Choose a bucket’s default key on its Protection tab.')}
      actions={
        <NewButton label={t('New encryption key')} dialog={(onClose) => <KeyDialog onClose={onClose} />} />
      }
    >
      <Loaded query={query} rows={2}>
        {(rows) => (
          <Table
            label={title}
            columns={columns}
            rows={rows}
            rowKey={({ id }) => id}
            empty={t('There is no encryption key yet.')}
          />
        )}
      </Loaded>
    </Section>
  );
}
