// The forms that change the backup.
import { useState } from 'react';
import { Link } from 'react-aria-components';
import { unwrap, type AdminSchemas } from '../../../api';
import { rich, t } from '../../../lib/i18n';
import { routes } from '../../../lib/router';
import { Checkbox, displayName, Notice, Select, TextField } from '../../../ui';
import { admin, ChangeDialog, ConfirmChange, Loaded, useAdminQuery } from '../shared';
import { UNCHANGED_LIMITS, type Backup } from './backup';

const DAY = 86_400;
const MB = 1e6;
const DECIMAL = /^\d+(\.\d+)?$/;

/** The server's default, for a cluster that has never had a backup. */
const DEFAULT_RETENTION_S = 14 * DAY;

const KINDS = [
  { value: 's3', label: t('A bucket in an S3 store') },
  { value: 'directory', label: t('A directory, such as a NAS or a USB disk') },
] as const;

interface DialogProps {
  backup: Backup;
  onClose: () => void;
}

const rounded = (value: number) => String(Number(value.toFixed(4)));

/** The fields for the limits, and their values. A field that is not edited is null, and keeps its exact value. */
function useLimits({ retention_s, bytes_per_s }: Backup) {
  const [days, setDays] = useState<string>();
  const [rate, setRate] = useState<string>();
  const limits = {
    retention_s: days === undefined ? null : Math.round(Number(days) * DAY),
    bytes_per_s: rate === undefined ? null : Math.ceil(Number(rate) * MB),
  };
  const fields = (
    <>
      <TextField
        label={t('Retention in days')}
        hint={t('A restore can go back this far.')}
        inputMode="decimal"
        value={days ?? rounded((retention_s || DEFAULT_RETENTION_S) / DAY)}
        validate={(text) => (DECIMAL.test(text) ? null : t('Enter a number, such as 14.'))}
        onChange={setDays}
      />
      <TextField
        label={t('Bandwidth limit in MB per second')}
        hint={t('For the whole cluster. Leave it empty for no limit.')}
        inputMode="decimal"
        value={rate ?? (bytes_per_s > 0 ? rounded(bytes_per_s / MB) : '')}
        validate={(text) => (text === '' || DECIMAL.test(text) ? null : t('Enter a number, such as 50.'))}
        onChange={setRate}
      />
    </>
  );
  return { limits, fields };
}

interface EnableDialogProps extends DialogProps {
  onEnabled: (answer: AdminSchemas['BackupEnabled']) => void;
}

export function EnableDialog({ backup, onEnabled, onClose }: EnableDialogProps) {
  const remotes = useAdminQuery('/v1/remotes', {});
  const [kind, setKind] = useState<(typeof KINDS)[number]['value']>('s3');
  const [chosen, setChosen] = useState<string>();
  const [bucket, setBucket] = useState('');
  const [prefix, setPrefix] = useState('');
  const [dir, setDir] = useState('');
  const { limits, fields } = useLimits(backup);
  const remote = chosen ?? remotes.data?.[0]?.name ?? '';
  const target =
    kind === 's3'
      ? { remote, bucket: bucket.trim(), prefix: prefix.trim() || null, dir: null }
      : { remote: null, bucket: null, prefix: null, dir: dir.trim() };
  const body = { ...target, ...limits, force: false };
  return (
    <ChangeDialog
      title={t('Turn on the backup')}
      submitLabel={t('Turn on')}
      isSubmitDisabled={kind === 's3' && !remote}
      done={t('Backup turned on')}
      onSubmit={async () => onEnabled(await unwrap(admin.POST('/v1/backup/enable', { body })))}
      onClose={onClose}
    >
      <p>{t('The cluster tests the target, uploads its data encrypted, and then uploads each change.')}</p>
      <Select label={t('Target')} value={kind} options={KINDS} onChange={setKind} />
      {kind === 'directory' ? (
        <TextField
          label={t('Directory')}
          hint={t('An absolute path that every host has mounted, outside the data directories.')}
          isRequired
          value={dir}
          onChange={setDir}
        />
      ) : (
        <Loaded query={remotes}>
          {(all) =>
            all.length === 0 ? (
              <Notice>
                {rich('No S3 store is registered. <link>Add a remote</link> first.', {
                  link: (text) => <Link href={routes.integrations}>{text}</Link>,
                })}
              </Notice>
            ) : (
              <>
                <Select
                  label={t('Remote')}
                  value={remote}
                  options={all.map(({ name, url }) => ({
                    value: name,
                    label: displayName(`${name} (${url})`),
                  }))}
                  onChange={setChosen}
                />
                <TextField
                  label={t('Bucket')}
                  hint={t(
                    'It must exist. Against ransomware, use versioning and a key that cannot delete versions.',
                  )}
                  isRequired
                  value={bucket}
                  onChange={setBucket}
                />
                <TextField
                  label={t('Prefix')}
                  hint={t('Optional, such as office/')}
                  value={prefix}
                  onChange={setPrefix}
                />
              </>
            )
          }
        </Loaded>
      )}
      {fields}
    </ChangeDialog>
  );
}

export function LimitsDialog({ backup, onClose }: DialogProps) {
  const { limits, fields } = useLimits(backup);
  const isShorter = (limits.retention_s ?? Infinity) < backup.retention_s;
  return (
    <ChangeDialog
      title={t('Limits of the backup')}
      submitLabel={t('Save')}
      danger={isShorter}
      done={t('Limits saved')}
      onSubmit={() => admin.PATCH('/v1/backup', { body: { ...UNCHANGED_LIMITS, ...limits } })}
      onClose={onClose}
    >
      {fields}
      {isShorter && (
        <Notice tone="warning">
          {t(
            'Restore points older than the new retention are deleted permanently, after a wait of up to a day.',
          )}
        </Notice>
      )}
    </ChangeDialog>
  );
}

export function VerifyDialog({ onClose }: Pick<DialogProps, 'onClose'>) {
  const [all, setAll] = useState(false);
  return (
    <ChangeDialog
      title={t('Verify the backup')}
      submitLabel={t('Verify')}
      done={t('Verification started')}
      onSubmit={() => admin.POST('/v1/backup/verify', { body: { all } })}
      onClose={onClose}
    >
      <p>
        {t(
          'A verification checks that the target has the metadata and every pack, and reads a sample of them.',
        )}
      </p>
      <Checkbox isSelected={all} onChange={setAll}>
        {t('Read every pack, which downloads the whole backup')}
      </Checkbox>
    </ChangeDialog>
  );
}

/** Why the server refuses to turn the backup off without `force`. */
function risksOf({ refill, state }: Backup): string[] {
  return [
    refill && t('The refill has not ended. The cluster loses access to the data that is only in the backup.'),
    state === 'superseded' &&
      t('This site becomes writable again, and diverges from the other site. Stop the other site first.'),
  ].filter((risk) => typeof risk === 'string');
}

export function DisableDialog({ backup, onClose }: DialogProps) {
  const [force, setForce] = useState(false);
  const risks = risksOf(backup);
  return (
    <ConfirmChange
      title={t('Turn off the backup?')}
      confirmLabel={t('Turn off')}
      isSubmitDisabled={risks.length > 0 && !force}
      done={t('Backup turned off')}
      onConfirm={() => admin.POST('/v1/backup/disable', { body: { force } })}
      onClose={onClose}
    >
      <p>{t('Later changes are not backed up. The target keeps its objects, and can still be restored.')}</p>
      {risks.map((risk) => (
        <Notice key={risk} tone="danger">
          {risk}
        </Notice>
      ))}
      {risks.length > 0 && (
        <Checkbox isSelected={force} onChange={setForce}>
          {t('Turn it off anyway')}
        </Checkbox>
      )}
    </ConfirmChange>
  );
}

export function ResumeDialog({ onClose }: Pick<DialogProps, 'onClose'>) {
  return (
    <ConfirmChange
      title={t('Resume the paused jobs?')}
      confirmLabel={t('Resume')}
      danger={false}
      done={t('Jobs resumed')}
      onConfirm={() => admin.POST('/v1/backup/resume-jobs')}
      onClose={onClose}
    >
      <p>
        {t(
          'Lifecycle rules delete expired objects again, and events and replicas go to the same targets as before the restore. Leave them paused in a restore drill.',
        )}
      </p>
    </ConfirmChange>
  );
}
