import { useState } from 'react';
import { t } from '../../../lib/i18n';
import { ErrorNotice, Notice, Select, TextField } from '../../../ui';
import { ChangeButton, ChangeDialog, Facts, Section, Status } from '../shared';
import type { Bucket } from './bucket';
import { saveSetting, useSetting } from './settings';
import { parseXml, textOf, toXml } from './xml';

interface Retention {
  mode: string;
  amount: string;
  unit: 'Days' | 'Years';
}

const MODES = [
  { value: '', label: t('None') },
  { value: 'GOVERNANCE', label: t('Governance') },
  { value: 'COMPLIANCE', label: t('Compliance') },
];

const EFFECTS: Record<string, string> = {
  '': t('New versions are locked only if the client asks for it. Existing locks stay.'),
  GOVERNANCE: t('During this time, only users who may bypass governance can delete a new version.'),
  COMPLIANCE: t('During this time nobody can delete a new version, not even an administrator.'),
};

function retentionOf(document: string | null): Retention {
  const root = parseXml(document);
  return {
    mode: textOf(root, 'Mode') ?? '',
    amount: textOf(root, 'Days, Years') ?? '30',
    unit: textOf(root, 'Years') ? 'Years' : 'Days',
  };
}

function describe({ mode, amount, unit }: Retention): string {
  const label = MODES.find(({ value }) => value === mode)?.label ?? mode;
  if (!mode) return label;
  const count = Number(amount);
  return unit === 'Days'
    ? t('{label}, {count, plural, one {# day} other {# days}}', { label, count })
    : t('{label}, {count, plural, one {# year} other {# years}}', { label, count });
}

function LockDialog({
  bucket,
  current,
  onClose,
}: {
  bucket: Bucket;
  current: Retention;
  onClose: () => void;
}) {
  const [mode, setMode] = useState(current.mode);
  const [amount, setAmount] = useState(current.amount);
  const rule = mode ? { DefaultRetention: { Mode: mode, [current.unit]: amount } } : undefined;
  const document = toXml({ ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled', Rule: rule } });
  return (
    <ChangeDialog
      title={t('Object Lock')}
      submitLabel={bucket.object_lock ? t('Save') : t('Turn on for good')}
      danger={!bucket.object_lock || mode === 'COMPLIANCE'}
      done={t('Object Lock saved')}
      onSubmit={() => saveSetting(bucket, 'object-lock', document)}
      onClose={onClose}
    >
      {!bucket.object_lock && (
        <p>{t('Object Lock cannot be turned off again, and versioning can then no longer be suspended.')}</p>
      )}
      <Select label={t('Default retention')} value={mode} options={MODES} onChange={setMode} />
      {mode && (
        <TextField
          label={current.unit === 'Days' ? t('Days') : t('Years')}
          type="number"
          min={1}
          isRequired
          value={amount}
          onChange={setAmount}
        />
      )}
      <Notice tone={mode === 'COMPLIANCE' ? 'warning' : 'neutral'}>{EFFECTS[mode]}</Notice>
    </ChangeDialog>
  );
}

export function ObjectLock({ bucket }: { bucket: Bucket }) {
  const query = useSetting(bucket, 'object-lock');
  const [isOpen, setOpen] = useState(false);
  const current = query.data && retentionOf(query.data.document ?? null);
  const isVersioned = bucket.versioning === 'enabled';
  return (
    <Section
      title={t('Object Lock')}
      description={t('Prevents the deletion of versions for a set time.')}
      actions={
        <Status tone={bucket.object_lock ? 'accent' : 'neutral'}>
          {bucket.object_lock ? t('On') : t('Off')}
        </Status>
      }
    >
      <ErrorNotice error={query.error} />
      {current && bucket.object_lock && <Facts facts={[[t('Default retention'), describe(current)]]} />}
      <div className="row wrap card-actions">
        <ChangeButton isDisabled={!current || !isVersioned} onPress={() => setOpen(true)}>
          {bucket.object_lock ? t('Change') : t('Turn on')}
        </ChangeButton>
        {!isVersioned && <span className="muted small">{t('Turn on versioning first.')}</span>}
      </div>
      {isOpen && current && <LockDialog bucket={bucket} current={current} onClose={() => setOpen(false)} />}
    </Section>
  );
}
