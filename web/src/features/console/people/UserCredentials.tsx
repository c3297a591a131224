import type { AdminSchemas } from '../../../api';
import { formatWhen } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { displayName, Name } from '../../../ui';
import {
  admin,
  ConfirmChange,
  DialogButton,
  Loaded,
  Section,
  Table,
  useAdminQuery,
  type Column,
} from '../shared';

const KINDS: Record<string, { label: string; effect: string }> = {
  device: { label: t('Sync device'), effect: t('It stops syncing at once. Its files stay on it.') },
  browser: { label: t('Browser session'), effect: t('That browser is signed out at once.') },
  app_password: { label: t('App password'), effect: t('Apps that use this password lose access at once.') },
};

type Credential = AdminSchemas['CredentialShown'];

export function UserCredentials({ name: user }: { name: string }) {
  const credentials = useAdminQuery('/v1/users/{user}/credentials', { path: { user } });
  const revokeButton = ({ id, kind, name }: Credential) => (
    <DialogButton
      aria-label={t('Revoke {name}', { name: displayName(name) })}
      dialog={(onClose) => (
        <ConfirmChange
          title={t('Revoke “{name}”?', { name: displayName(name) })}
          confirmLabel={t('Revoke')}
          onConfirm={() =>
            admin.POST('/v1/users/{user}/revoke', { params: { path: { user } }, body: { id } })
          }
          onClose={onClose}
        >
          {KINDS[kind]?.effect}
        </ConfirmChange>
      )}
    >
      {t('Revoke')}
    </DialogButton>
  );
  const columns: Column<Credential>[] = [
    {
      title: t('Name'),
      sort: ({ name }) => name,
      cell: ({ name, kind }) => (
        <>
          <Name>{name}</Name>
          <span className="muted small">{KINDS[kind]?.label}</span>
        </>
      ),
    },
    {
      title: t('Created'),
      sort: ({ created_ms }) => created_ms,
      cell: ({ created_ms }) => formatWhen(created_ms),
      desktopOnly: true,
    },
    { title: t('Actions'), kind: 'actions', cell: revokeButton },
  ];
  return (
    <Section
      title={t('Devices, sessions and app passwords')}
      description={t('Each of them works without the password or a one-time code.')}
    >
      <Loaded query={credentials} rows={1}>
        {(rows) => (
          <Table
            label={t('Devices')}
            columns={columns}
            rows={rows}
            rowKey={({ id }) => id}
            empty={t('This user is signed in nowhere.')}
          />
        )}
      </Loaded>
    </Section>
  );
}
