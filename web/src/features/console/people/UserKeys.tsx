import { Plus } from 'lucide-react';
import { unwrap, type AdminSchemas } from '../../../api';
import { formatWhen } from '../../../lib/format';
import { CopyField, Name } from '../../../ui';
import { SecretDialog } from '../../account/parts';
import {
  admin,
  ChangeButton,
  ConfirmChange,
  DialogButton,
  Loaded,
  Section,
  Table,
  useAdminChange,
  useAdminQuery,
  type Column,
} from '../shared';

type Key = AdminSchemas['KeyShown'];

function RevokeButton({ access }: { access: string }) {
  const dialog = (onClose: () => void) => (
    <ConfirmChange
      title={`Revoke the key ${access}?`}
      confirmLabel="Revoke"
      onConfirm={() => admin.DELETE('/v1/keys/{access_key}', { params: { path: { access_key: access } } })}
      onClose={onClose}
    >
      Programs that use this key lose access. This cannot be undone.
    </ConfirmChange>
  );
  return (
    <DialogButton aria-label={`Revoke ${access}`} dialog={dialog}>
      Revoke
    </DialogButton>
  );
}

const COLUMNS: Column<Key>[] = [
  {
    title: 'Access key',
    cell: ({ access_key }) => (
      <code>
        <Name>{access_key}</Name>
      </code>
    ),
  },
  { title: 'Created', cell: ({ created_ms }) => formatWhen(created_ms), desktopOnly: true },
  { title: 'Actions', kind: 'actions', cell: ({ access_key }) => <RevokeButton access={access_key} /> },
];

export function UserKeys({ name: user }: { name: string }) {
  const keys = useAdminQuery('/v1/keys', { query: { user } });
  const create = useAdminChange(() => unwrap(admin.POST('/v1/keys', { body: { user } })));
  return (
    <Section
      title="S3 keys"
      description="A key has this user’s permissions."
      actions={
        <ChangeButton icon={Plus} isPending={create.isPending} onPress={() => create.mutate()}>
          New S3 key
        </ChangeButton>
      }
    >
      <Loaded query={keys} rows={1}>
        {(rows) => (
          <Table
            label="S3 keys"
            columns={COLUMNS}
            rows={rows}
            rowKey={(key) => key.access_key}
            empty="This user has no S3 keys."
          />
        )}
      </Loaded>
      {create.data?.secret_key && (
        <SecretDialog title={`S3 key of ${user}`} onClose={create.reset}>
          <CopyField label="Access key" value={create.data.access_key} />
          <CopyField
            label="Secret key"
            value={create.data.secret_key}
            hint="Copy it now. It cannot be shown again."
          />
        </SecretDialog>
      )}
    </Section>
  );
}
