import type { AdminSchemas } from '../../../api';
import { formatWhen } from '../../../lib/format';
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
  device: { label: 'Sync device', effect: 'It stops syncing at once. Its files stay on it.' },
  browser: { label: 'Browser session', effect: 'That browser is signed out at once.' },
  app_password: { label: 'App password', effect: 'Apps that use this password lose access at once.' },
};

type Credential = AdminSchemas['CredentialShown'];

export function UserCredentials({ name: user }: { name: string }) {
  const credentials = useAdminQuery('/v1/users/{user}/credentials', { path: { user } });
  const revokeButton = ({ id, kind, name }: Credential) => (
    <DialogButton
      aria-label={`Revoke ${displayName(name)}`}
      dialog={(onClose) => (
        <ConfirmChange
          title={`Revoke “${displayName(name)}”?`}
          confirmLabel="Revoke"
          onConfirm={() =>
            admin.POST('/v1/users/{user}/revoke', { params: { path: { user } }, body: { id } })
          }
          onClose={onClose}
        >
          {KINDS[kind]?.effect}
        </ConfirmChange>
      )}
    >
      Revoke
    </DialogButton>
  );
  const columns: Column<Credential>[] = [
    {
      title: 'Name',
      cell: ({ name, kind }) => (
        <>
          <Name>{name}</Name>
          <span className="muted small">{KINDS[kind]?.label}</span>
        </>
      ),
    },
    { title: 'Created', cell: ({ created_ms }) => formatWhen(created_ms), desktopOnly: true },
    { title: 'Actions', kind: 'actions', cell: revokeButton },
  ];
  return (
    <Section
      title="Devices, sessions and app passwords"
      description="Each of them works without the password or a one-time code."
    >
      <Loaded query={credentials} rows={1}>
        {(rows) => (
          <Table
            label="Devices"
            columns={columns}
            rows={rows}
            rowKey={({ id }) => id}
            empty="This user is signed in nowhere."
          />
        )}
      </Loaded>
    </Section>
  );
}
