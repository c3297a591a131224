import { Plus } from 'lucide-react';
import { useState } from 'react';
import { unwrap, type AdminSchemas } from '../../../api';
import { formatBytes } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { Notice, Select } from '../../../ui';
import { percent } from '../figures';
import { useHealth } from '../health/health';
import {
  admin,
  ChangeButton,
  ChangeDialog,
  ConfirmChange,
  DialogButton,
  Loaded,
  Section,
  Status,
  Table,
  useAdminChange,
  useAdminQuery,
  type Column,
  type Tone,
} from '../shared';

type Partition = AdminSchemas['PartitionStatus'];

const STATES: Record<string, { label: string; tone: Tone }> = {
  starting: { label: t('Starting'), tone: 'neutral' },
  // The message "Open" is translated as a verb.
  open: { label: t('Takes buckets'), tone: 'accent' },
  closed: { label: t('Closed'), tone: 'neutral' },
  full: { label: t('Full'), tone: 'warning' },
  unavailable: { label: t('Unavailable'), tone: 'danger' },
  abandoned: { label: t('Abandoned'), tone: 'neutral' },
};

const MEMBER_COUNTS = [
  { value: 'auto', label: t('Automatic') },
  { value: '3', label: '3' },
  { value: '5', label: '5' },
];

const setClosed = (partition: number, closed: boolean) =>
  unwrap(admin.PATCH('/v1/partitions/{partition}', { params: { path: { partition } }, body: { closed } }));

function AddDialog({ onClose }: { onClose: () => void }) {
  const [count, setCount] = useState('auto');
  const members = count === 'auto' ? null : Number(count);
  return (
    <ChangeDialog
      title={t('Add a partition')}
      submitLabel={t('Add')}
      onSubmit={() => unwrap(admin.POST('/v1/partitions', { body: { members } }))}
      done={t('Partition added. It opens by itself when it is ready.')}
      onClose={onClose}
    >
      <Select label={t('Members')} value={count} options={MEMBER_COUNTS} onChange={setCount} />
      <Notice tone="warning">
        {t('A partition cannot be removed. It gets only new buckets and spaces: existing ones do not move.')}
      </Notice>
    </ChangeDialog>
  );
}

function Action({ row: { partition, state } }: { row: Partition }) {
  const open = useAdminChange(() => setClosed(partition, false));
  if (state === 'abandoned') return null;
  if (state === 'closed') return <ChangeButton onPress={() => open.mutate()}>{t('Open')}</ChangeButton>;
  return (
    <DialogButton
      dialog={(onClose) => (
        <ConfirmChange
          title={t('Close partition {partition}?', { partition })}
          confirmLabel={t('Close the partition')}
          danger={state === 'starting'}
          onConfirm={() => setClosed(partition, true)}
          onClose={onClose}
        >
          {state === 'starting'
            ? t('The partition is still starting, so closing abandons it. It cannot be opened again.')
            : t('The partition keeps serving its buckets and spaces, and gets no new ones.')}
        </ConfirmChange>
      )}
    >
      {t('Close')}
    </DialogButton>
  );
}

const COLUMNS: Column<Partition>[] = [
  { title: t('Partition'), cell: ({ partition }) => partition },
  {
    title: t('State'),
    cell: ({ state, down }) => (
      <div className="row wrap">
        <Status tone={STATES[state]?.tone ?? 'neutral'}>{STATES[state]?.label ?? state}</Status>
        {down.map((host) => (
          <Status key={host} tone="warning">
            {t('{host} is down', { host })}
          </Status>
        ))}
      </div>
    ),
  },
  {
    title: t('Members'),
    desktopOnly: true,
    cell: ({ members, leader }) =>
      members.map((host) => <div key={host}>{host === leader ? t('{host} (leader)', { host }) : host}</div>),
  },
  {
    title: t('Size'),
    kind: 'number',
    desktopOnly: true,
    cell: ({ bytes }) => bytes != null && formatBytes(bytes),
  },
  {
    title: t('Load'),
    kind: 'number',
    desktopOnly: true,
    cell: ({ busy_percent: busy }) => busy != null && percent(busy / 100),
  },
  { title: t('Actions'), kind: 'actions', cell: (row) => <Action row={row} /> },
];

/** Hidden in a cluster that has one partition and needs no other. */
export function Partitions() {
  const partitions = useAdminQuery('/v1/partitions', {}, { refreshMs: 5000 });
  const codes = useHealth().data?.reasons.map(({ code }) => code) ?? [];
  const hasSeveral = (partitions.data?.length ?? 0) > 1;
  if (!hasSeveral && !codes.some((code) => code.startsWith('partition_'))) return null;
  return (
    <Section
      title={t('Partitions')}
      description={t('Each partition holds the metadata of some buckets and spaces.')}
      actions={
        <DialogButton icon={Plus} dialog={(onClose) => <AddDialog onClose={onClose} />}>
          {t('Add a partition')}
        </DialogButton>
      }
    >
      {codes.includes('partition_advised') && (
        <Notice tone="warning">
          {t('The metadata is near its limit of size or load. Add a partition for new buckets.')}
        </Notice>
      )}
      <Loaded query={partitions} rows={2}>
        {(rows) => (
          <Table
            label={t('Partitions')}
            rows={rows}
            rowKey={({ partition }) => String(partition)}
            empty=""
            columns={COLUMNS}
          />
        )}
      </Loaded>
    </Section>
  );
}
