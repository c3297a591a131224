import { Plus, Trash2 } from 'lucide-react';
import { useState } from 'react';
import type { AdminSchemas } from '../../../api';
import { formatBytes } from '../../../lib/format';
import { t } from '../../../lib/i18n';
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
  user: { label: t('A user'), names: 'user', field: t('User name') },
  members: { label: t('Each member of a group'), names: 'group', field: t('Group name') },
  group: { label: t('A group, all members together'), names: 'group', field: t('Group name') },
  bucket: { label: t('A bucket'), names: 'bucket', field: t('Bucket name') },
} as const;

const KIND_OPTIONS = (Object.keys(KINDS) as Kind[]).map((value) => ({ value, label: KINDS[value].label }));

function subject({ kind, name }: Limit): string {
  return {
    user: name,
    members: t('each member of {name}', { name }),
    group: t('the group {name}', { name }),
    bucket: t('the bucket {name}', { name }),
  }[kind];
}

function checkBandwidth(text: string): string | null {
  if (text === '' || (/^\d+(\.\d+)?$/.test(text) && Number(text) >= MB_PER_SECOND_MIN)) return null;
  return t('Enter a number of at least {min}.', { min: MB_PER_SECOND_MIN });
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
      title={limit ? t('Limit of {subject}', { subject: subject(limit) }) : t('New limit')}
      submitLabel={t('Save')}
      isSubmitDisabled={requests == null && !bandwidth}
      onSubmit={() => admin.PUT('/v1/limits/{kind}/{name}', { params: { path }, body })}
      done={t('The limit is saved.')}
      onClose={onClose}
    >
      {!limit && (
        <>
          <Select label={t('Applies to')} value={kind} options={KIND_OPTIONS} onChange={setKind} />
          <NameField
            kind={KINDS[kind].names}
            label={KINDS[kind].field}
            value={name}
            onChange={setName}
            isRequired
          />
          {exists && <Notice tone="warning">{t('This replaces an existing limit.')}</Notice>}
        </>
      )}
      <CountField
        label={t('Requests per second')}
        hint={t('Further requests are told to try again. Leave it empty for no limit.')}
        min={1}
        value={requests}
        onChange={setRequests}
      />
      <TextField
        label={t('MB per second')}
        hint={t('Uploads and downloads together are slowed to it. Leave it empty for no limit.')}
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
      title={t('Remove the limit of {subject}?', { subject: subject(limit) })}
      confirmLabel={t('Remove')}
      onConfirm={() => admin.DELETE('/v1/limits/{kind}/{name}', { params: { path } })}
      done={t('The limit is removed.')}
      onClose={onClose}
    >
      {t('Other limits still apply.')}
    </ConfirmChange>
  );
  return (
    <div className="row">
      <DialogButton
        aria-label={t('Edit the limit of {subject}', { subject: subject(limit) })}
        dialog={(onClose) => <LimitDialog limit={limit} onClose={onClose} />}
      >
        {t('Edit')}
      </DialogButton>
      <DialogButton
        variant="ghost"
        className="button-icon"
        icon={Trash2}
        aria-label={t('Remove the limit of {subject}', { subject: subject(limit) })}
        dialog={remove}
      />
    </div>
  );
}

const COLUMNS: Column<Limit>[] = [
  {
    title: t('Applies to'),
    sort: ({ kind, name }) => `${kind} ${name}`,
    cell: ({ kind, name }) => (
      <>
        <Name className="people-path">{name}</Name>
        <span className="muted small">{KINDS[kind].label}</span>
      </>
    ),
  },
  {
    title: t('Limit'),
    cell: ({ requests_per_second: requests, bytes_per_second: bytes }) => (
      <>
        {requests != null && (
          <p>{t('{count, plural, one {# request} other {# requests}}/s', { count: requests })}</p>
        )}
        {bytes != null && <p>{`${formatBytes(bytes)}/s`}</p>}
      </>
    ),
  },
  { title: t('Actions'), kind: 'actions', cell: (limit) => <Actions limit={limit} /> },
];

export function LimitsPage() {
  const query = useAdminQuery('/v1/limits', {});
  return (
    <Page
      title={t('Limits')}
      description={t(
        'Requests and bandwidth of users, groups and buckets. Each gateway counts by itself, and all limits that apply must allow a request.',
      )}
      actions={
        <DialogButton variant="primary" icon={Plus} dialog={(onClose) => <LimitDialog onClose={onClose} />}>
          {t('New limit')}
        </DialogButton>
      }
    >
      <Loaded query={query}>
        {(rows) => (
          <ListTable
            label={t('Limits')}
            columns={COLUMNS}
            rows={rows}
            rowKey={({ kind, name }) => `${kind}/${name}`}
            empty={t('There are no limits.')}
          />
        )}
      </Loaded>
    </Page>
  );
}
