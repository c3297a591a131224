import { Plus, Trash2 } from 'lucide-react';
import { useState } from 'react';
import type { AdminSchemas } from '../../../api';
import { formatBytes, formatNumber } from '../../../lib/format';
import { Name, Notice, Page, Select, TextField } from '../../../ui';
import { NameField } from '../people/NameField';
import {
  admin,
  ChangeDialog,
  ConfirmChange,
  CountField,
  DialogButton,
  ListTable,
  Loaded,
  useAdminQuery,
  type Column,
} from '../shared';

type Limit = AdminSchemas['LimitShown'];
type Kind = Limit['kind'];

const MB = 1e6;
/** The server refuses less. */
const MB_PER_SECOND_MIN = 0.1;

const KINDS = {
  user: { label: 'A user', names: 'user', field: 'User name' },
  members: { label: 'Each member of a group', names: 'group', field: 'Group name' },
  group: { label: 'A group, all members together', names: 'group', field: 'Group name' },
  bucket: { label: 'A bucket', names: 'bucket', field: 'Bucket name' },
} as const;

const KIND_OPTIONS = (Object.keys(KINDS) as Kind[]).map((value) => ({ value, label: KINDS[value].label }));

function subject({ kind, name }: Limit): string {
  return {
    user: name,
    members: `each member of ${name}`,
    group: `the group ${name}`,
    bucket: `the bucket ${name}`,
  }[kind];
}

function checkBandwidth(text: string): string | null {
  if (text === '' || (/^\d+(\.\d+)?$/.test(text) && Number(text) >= MB_PER_SECOND_MIN)) return null;
  return `Enter a number of at least ${MB_PER_SECOND_MIN}.`;
}

function LimitDialog({ limit, onClose }: { limit?: Limit; onClose: () => void }) {
  const [kind, setKind] = useState<Kind>(limit?.kind ?? 'user');
  const [name, setName] = useState(limit?.name ?? '');
  const [requests, setRequests] = useState(limit?.requests_per_second);
  const [bandwidth, setBandwidth] = useState(
    limit?.bytes_per_second ? String(limit.bytes_per_second / MB) : '',
  );
  const path = { kind, name: name.trim() };
  const body = {
    requests_per_second: requests,
    bytes_per_second: bandwidth ? Math.round(Number(bandwidth) * MB) : null,
  };
  const exists = useAdminQuery('/v1/limits', {}).data?.some(
    (other) => other.kind === kind && other.name === path.name,
  );
  return (
    <ChangeDialog
      title={limit ? `Limit of ${subject(limit)}` : 'New limit'}
      submitLabel="Save"
      isSubmitDisabled={requests == null && !bandwidth}
      onSubmit={() => admin.PUT('/v1/limits/{kind}/{name}', { params: { path }, body })}
      done="The limit is saved."
      onClose={onClose}
    >
      {!limit && (
        <>
          <Select label="Applies to" value={kind} options={KIND_OPTIONS} onChange={setKind} />
          <NameField
            kind={KINDS[kind].names}
            label={KINDS[kind].field}
            value={name}
            onChange={setName}
            isRequired
          />
          {exists && <Notice tone="warning">This replaces an existing limit.</Notice>}
        </>
      )}
      <CountField
        label="Requests per second"
        hint="Further requests are told to try again. Leave it empty for no limit."
        min={1}
        value={requests}
        onChange={setRequests}
      />
      <TextField
        label="MB per second"
        hint="Uploads and downloads together are slowed to it. Leave it empty for no limit."
        inputMode="decimal"
        value={bandwidth}
        validate={checkBandwidth}
        onChange={setBandwidth}
      />
    </ChangeDialog>
  );
}

function Actions({ limit }: { limit: Limit }) {
  const path = { kind: limit.kind, name: limit.name };
  const remove = (onClose: () => void) => (
    <ConfirmChange
      title={`Remove the limit of ${subject(limit)}?`}
      confirmLabel="Remove"
      onConfirm={() => admin.DELETE('/v1/limits/{kind}/{name}', { params: { path } })}
      done="The limit is removed."
      onClose={onClose}
    >
      Other limits still apply.
    </ConfirmChange>
  );
  return (
    <div className="row">
      <DialogButton
        aria-label={`Edit the limit of ${subject(limit)}`}
        dialog={(onClose) => <LimitDialog limit={limit} onClose={onClose} />}
      >
        Edit
      </DialogButton>
      <DialogButton
        variant="ghost"
        className="button-icon"
        icon={Trash2}
        aria-label={`Remove the limit of ${subject(limit)}`}
        dialog={remove}
      />
    </div>
  );
}

const COLUMNS: Column<Limit>[] = [
  {
    title: 'Applies to',
    cell: ({ kind, name }) => (
      <>
        <Name className="people-path">{name}</Name>
        <span className="muted small">{KINDS[kind].label}</span>
      </>
    ),
  },
  {
    title: 'Limit',
    cell: ({ requests_per_second: requests, bytes_per_second: bytes }) => (
      <>
        {requests != null && (
          <p>
            {formatNumber(requests)} {requests === 1 ? 'request' : 'requests'}/s
          </p>
        )}
        {bytes != null && <p>{formatBytes(bytes)}/s</p>}
      </>
    ),
  },
  { title: 'Actions', kind: 'actions', cell: (limit) => <Actions limit={limit} /> },
];

export function LimitsPage() {
  const query = useAdminQuery('/v1/limits', {});
  return (
    <Page
      title="Limits"
      description="Requests and bandwidth of users, groups and buckets. Each gateway counts by itself, and all limits that apply must allow a request."
      actions={
        <DialogButton variant="primary" icon={Plus} dialog={(onClose) => <LimitDialog onClose={onClose} />}>
          New limit
        </DialogButton>
      }
    >
      <Loaded query={query}>
        {(rows) => (
          <ListTable
            label="Limits"
            columns={COLUMNS}
            rows={rows}
            rowKey={({ kind, name }) => `${kind}/${name}`}
            empty="There are no limits."
          />
        )}
      </Loaded>
    </Page>
  );
}
