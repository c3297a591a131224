import { Plus } from 'lucide-react';
import { useState } from 'react';
import { unwrap, type AdminSchemas } from '../../../api';
import { formatWhen } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { CopyField, displayName, Name, TextField } from '../../../ui';
import { SecretDialog } from '../../account/parts';
import { Issuer } from '../people/parts';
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
  type Column,
} from '../shared';

type Token = AdminSchemas['ScimToken'];
type Created = AdminSchemas['CreatedScimToken'];

const EXAMPLE_NAME = 'entra';

function RevokeButton({ name }: { name: string }) {
  const dialog = (onClose: () => void) => (
    <ConfirmChange
      title={t('Revoke “{name}”?', { name: displayName(name) })}
      confirmLabel={t('Revoke')}
      onConfirm={() => admin.DELETE('/v1/scim-tokens/{name}', { params: { path: { name } } })}
      onClose={onClose}
    >
      {t('The provider can no longer create, change or remove users with it. This cannot be undone.')}
    </ConfirmChange>
  );
  return (
    <DialogButton aria-label={t('Revoke {name}', { name: displayName(name) })} dialog={dialog}>
      {t('Revoke')}
    </DialogButton>
  );
}

const COLUMNS: Column<Token>[] = [
  {
    title: t('Name'),
    sort: ({ name }) => name,
    cell: ({ name, valid }) => (
      <>
        <Name>{name}</Name>
        {!valid && (
          <>
            <Status tone="warning">{t('Not working')}</Status>
            <p className="muted small">{t('Its creator is no longer an enabled administrator.')}</p>
          </>
        )}
      </>
    ),
  },
  { title: t('Created by'), cell: ({ issuer }) => <Issuer issuer={issuer} />, desktopOnly: true },
  {
    title: t('Created'),
    sort: ({ created_ms }) => created_ms,
    cell: ({ created_ms }) => formatWhen(created_ms),
    desktopOnly: true,
  },
  { title: t('Actions'), kind: 'actions', cell: ({ name }) => <RevokeButton name={name} /> },
];

function NewTokenDialog({
  onCreated,
  onClose,
}: {
  onCreated: (token: Created) => void;
  onClose: () => void;
}) {
  const [name, setName] = useState('');
  async function create() {
    const token = await unwrap(admin.POST('/v1/scim-tokens', { body: { name: name.trim() } }));
    onClose();
    onCreated(token);
  }
  return (
    <ChangeDialog title={t('New SCIM token')} submitLabel={t('Create')} onSubmit={create} onClose={onClose}>
      <p>{t('The token works only while you are an enabled administrator.')}</p>
      <TextField
        label={t('Name')}
        placeholder={EXAMPLE_NAME}
        autoComplete="off"
        value={name}
        onChange={setName}
        isRequired
        autoFocus
      />
    </ChangeDialog>
  );
}

export function ScimTokens({ hasProvider }: { hasProvider: boolean }) {
  const query = useAdminQuery('/v1/scim-tokens', {});
  const [created, setCreated] = useState<Created>();
  if (!hasProvider && !query.data?.length) return null;
  return (
    <Section
      title={t('SCIM tokens')}
      description={t(
        'With a token, the OpenID Connect provider creates users and groups here, and removes people who leave.',
      )}
      actions={
        <DialogButton
          icon={Plus}
          isDisabled={!hasProvider}
          dialog={(onClose) => <NewTokenDialog onCreated={setCreated} onClose={onClose} />}
        >
          {t('New SCIM token')}
        </DialogButton>
      }
    >
      <Loaded query={query} rows={1}>
        {(rows) => (
          <Table
            label={t('SCIM tokens')}
            columns={COLUMNS}
            rows={rows}
            rowKey={({ name }) => name}
            empty={t('There are no SCIM tokens.')}
          />
        )}
      </Loaded>
      {created && (
        <SecretDialog title={t('Your SCIM token')} onClose={() => setCreated(undefined)}>
          <p>{t('Enter both in the provisioning settings of your provider.')}</p>
          <CopyField label={t('SCIM URL')} value={created.url} />
          <CopyField
            label={t('Token')}
            value={created.token}
            hint={t('Copy it now. It cannot be shown again.')}
          />
        </SecretDialog>
      )}
    </Section>
  );
}
