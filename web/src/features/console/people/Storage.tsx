import { useState } from 'react';
import { Link } from 'react-aria-components';
import { ownerLabel } from '../../../api';
import { formatBytes } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { routes } from '../../../lib/router';
import { Name, Notice, ProgressBar } from '../../../ui';
import type { Bucket } from '../buckets/bucket';
import { Alias } from '../buckets/parts';
import {
  adminQuery,
  ChangeDialog,
  DialogButton,
  fieldToBytes,
  PagedTable,
  Section,
  SizeField,
  sizeField,
  type Column,
} from '../shared';
import { usageText, type Usage } from './model';
import type { DialogProps } from './parts';

const COLUMNS: Column<Bucket>[] = [
  {
    title: t('Space or bucket'),
    sort: ({ name }) => name,
    cell: (bucket) => (
      <div className="row">
        <Link href={routes.bucket(bucket.name)}>
          <Name>{bucket.name}</Name>
        </Link>
        <Alias bucket={bucket} />
      </div>
    ),
  },
  {
    title: t('Versions'),
    sort: ({ objects }) => objects,
    kind: 'number',
    cell: ({ objects }) => objects.toLocaleString(),
    desktopOnly: true,
  },
  { title: t('Size'), sort: ({ size }) => size, kind: 'number', cell: ({ size }) => formatBytes(size) },
];

interface QuotaProps {
  /** A user, or `group:NAME`. */
  owner: string;
  usage: Usage;
  onQuota: (bytes: number | null) => Promise<unknown>;
}

/** What a user or a group owns, and its quota. */
export function Storage({ title, empty, ...quota }: QuotaProps & { title: string; empty: string }) {
  const { owner, usage } = quota;
  return (
    <Section
      title={title}
      description={
        usage.quota == null
          ? t('{usage} used, with no quota.', { usage: usageText(usage) })
          : t('{usage} used.', { usage: usageText(usage) })
      }
      actions={
        <DialogButton dialog={(onClose) => <QuotaDialog {...quota} onClose={onClose} />}>
          {t('Set quota')}
        </DialogButton>
      }
    >
      {usage.quota != null && (
        <ProgressBar
          label={t('Quota used')}
          value={usage.used / usage.quota}
          danger={usage.used >= usage.quota * 0.9}
        />
      )}
      <PagedTable
        label={t('Spaces')}
        query={(page) => adminQuery('/v1/buckets', { query: { ...page, owner } })}
        columns={COLUMNS}
        rowKey={({ name }) => name}
        empty={empty}
      />
    </Section>
  );
}

function QuotaDialog({ owner, usage, onQuota, onClose }: QuotaProps & DialogProps) {
  const [size, setSize] = useState(sizeField(usage.quota));
  const bytes = fieldToBytes(size);
  return (
    <ChangeDialog
      title={t('Quota of {owner}', { owner: ownerLabel(owner) })}
      submitLabel={t('Save')}
      onSubmit={() => onQuota(bytes)}
      done={t('The quota is saved.')}
      onClose={onClose}
    >
      <SizeField
        label={t('Quota')}
        hint={t('Old versions and the trash count too. Leave it empty for no limit.')}
        value={size}
        onChange={setSize}
      />
      {bytes !== null && bytes < usage.used && (
        <Notice tone="warning">
          {t('{size} is in use already. Nothing is deleted, but uploads will be refused.', {
            size: formatBytes(usage.used),
          })}
        </Notice>
      )}
    </ChangeDialog>
  );
}
