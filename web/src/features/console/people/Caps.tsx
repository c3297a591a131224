import { useState } from 'react';
import { ownerLabel, type AdminSchemas } from '../../../api';
import { formatBytes, formatNumber } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { Checkbox } from '../../../ui';
import {
  admin,
  allowanceText,
  ChangeDialog,
  CountField,
  DialogButton,
  Facts,
  fieldToBytes,
  Loaded,
  Section,
  SizeField,
  useAdminQuery,
  type Size,
} from '../shared';
import type { DialogProps } from './parts';

const COUNTS = [
  ['buckets', t('Spaces and buckets')],
  ['uploads', t('Unfinished uploads')],
  ['objects', t('Versions and upload parts')],
] as const;

/** `owner` is a user, or `group:NAME`. */
export function Caps({ owner }: { owner: string }) {
  const query = useAdminQuery('/v1/caps/{owner}', { path: { owner } });
  const current = query.data;
  return (
    <Section
      title={t('Caps')}
      description={t(
        'They keep one owner from filling the cluster’s metadata. The defaults follow the quota.',
      )}
      actions={
        current && (
          <DialogButton dialog={(onClose) => <CapsDialog owner={owner} caps={current} onClose={onClose} />}>
            {t('Change caps')}
          </DialogButton>
        )
      }
    >
      <Loaded query={query}>
        {(caps) => (
          <Facts
            facts={[
              ...COUNTS.map(([name, label]) => [label, allowanceText(caps[name], formatNumber)] as const),
              [t('WebDAV properties'), allowanceText(caps.property_bytes, formatBytes)],
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}

function CapsDialog({
  owner,
  caps,
  onClose,
}: DialogProps & { owner: string; caps: AdminSchemas['CapsShown'] }) {
  const [counts, setCounts] = useState<Record<(typeof COUNTS)[number][0], number | null>>({
    buckets: null,
    uploads: null,
    objects: null,
  });
  const [properties, setProperties] = useState<Size>({ amount: '', unit: 'MB' });
  const [reset, setReset] = useState(false);
  const now = ({ limit }: AdminSchemas['Allowance'], format: (value: number) => string) =>
    limit == null ? t('Now: no limit') : t('Now: {limit}', { limit: format(limit) });
  const body = { ...counts, property_bytes: fieldToBytes(properties), reset };
  return (
    <ChangeDialog
      title={t('Caps of {owner}', { owner: ownerLabel(owner) })}
      submitLabel={t('Save')}
      onSubmit={() => admin.PATCH('/v1/caps/{owner}', { params: { path: { owner } }, body })}
      done={t('The caps are saved.')}
      onClose={onClose}
    >
      <p>{t('Fill in the caps that you want to change. What exists above a cap stays readable.')}</p>
      {COUNTS.map(([name, label]) => (
        <CountField
          key={name}
          label={label}
          hint={now(caps[name], formatNumber)}
          value={counts[name]}
          onChange={(count) => setCounts({ ...counts, [name]: count })}
        />
      ))}
      <SizeField
        label={t('WebDAV properties')}
        hint={now(caps.property_bytes, formatBytes)}
        value={properties}
        onChange={setProperties}
      />
      <Checkbox isSelected={reset} onChange={setReset}>
        {t('Return the empty ones to their defaults')}
      </Checkbox>
    </ChangeDialog>
  );
}
