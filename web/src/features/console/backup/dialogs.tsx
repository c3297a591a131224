// The forms that change the backup.
import { useState } from 'react';
import { unwrap, type AdminSchemas } from '../../../api';
import { Checkbox, displayName, Notice, Select, TextField } from '../../../ui';
import { admin, ChangeDialog, ConfirmChange, Loaded, useAdminQuery } from '../shared';
import type { Backup } from './backup';

const DAY = 86_400;
const MB = 1e6;
const DECIMAL = /^\d+(\.\d+)?$/;

/** The server's default, for a cluster that has never had a backup. */
const DEFAULT_RETENTION_S = 14 * DAY;

const KINDS = [
  { value: 's3', label: 'A bucket in an S3 store' },
  { value: 'directory', label: 'A directory, such as a NAS or a USB disk' },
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
        label="Retention in days"
        hint="A restore can go back this far."
        inputMode="decimal"
        value={days ?? rounded((retention_s || DEFAULT_RETENTION_S) / DAY)}
        validate={(text) => (DECIMAL.test(text) ? null : 'Enter a number, such as 14.')}
        onChange={setDays}
      />
      <TextField
        label="Bandwidth limit in MB per second"
        hint="For the whole cluster. Leave it empty for no limit."
        inputMode="decimal"
        value={rate ?? (bytes_per_s > 0 ? rounded(bytes_per_s / MB) : '')}
        validate={(text) => (text === '' || DECIMAL.test(text) ? null : 'Enter a number, such as 50.')}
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
      title="Turn on the backup"
      submitLabel="Turn on"
      isSubmitDisabled={kind === 's3' && !remote}
      done="Backup turned on"
      onSubmit={async () => onEnabled(await unwrap(admin.POST('/v1/backup/enable', { body })))}
      onClose={onClose}
    >
      <p>The cluster tests the target, uploads its data encrypted, and then uploads each change.</p>
      <Select label="Target" value={kind} options={KINDS} onChange={setKind} />
      {kind === 'directory' ? (
        <TextField
          label="Directory"
          hint="An absolute path that every host has mounted, outside the data directories."
          isRequired
          value={dir}
          onChange={setDir}
        />
      ) : (
        <Loaded query={remotes}>
          {(all) =>
            all.length === 0 ? (
              <Notice>
                No S3 store is registered. Register one with{' '}
                <code className="inline-code">holdfast remote create</code> first.
              </Notice>
            ) : (
              <>
                <Select
                  label="Remote"
                  value={remote}
                  options={all.map(({ name, url }) => ({
                    value: name,
                    label: displayName(`${name} (${url})`),
                  }))}
                  onChange={setChosen}
                />
                <TextField
                  label="Bucket"
                  hint="It must exist. Against ransomware, use versioning and a key that cannot delete versions."
                  isRequired
                  value={bucket}
                  onChange={setBucket}
                />
                <TextField
                  label="Prefix"
                  hint="Optional, such as office/"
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
      title="Limits of the backup"
      submitLabel="Save"
      danger={isShorter}
      done="Limits saved"
      onSubmit={() => admin.PATCH('/v1/backup', { body: limits })}
      onClose={onClose}
    >
      {fields}
      {isShorter && (
        <Notice tone="warning">Restore points older than the new retention are deleted permanently.</Notice>
      )}
    </ChangeDialog>
  );
}

export function VerifyDialog({ onClose }: Pick<DialogProps, 'onClose'>) {
  const [all, setAll] = useState(false);
  return (
    <ChangeDialog
      title="Verify the backup"
      submitLabel="Verify"
      done="Verification started"
      onSubmit={() => admin.POST('/v1/backup/verify', { body: { all } })}
      onClose={onClose}
    >
      <p>
        A verification checks that the target has the metadata and every pack, and reads a sample of them.
      </p>
      <Checkbox isSelected={all} onChange={setAll}>
        Read every pack, which downloads the whole backup
      </Checkbox>
    </ChangeDialog>
  );
}

/** Why the server refuses to turn the backup off without `force`. */
function risksOf({ refill, state }: Backup): string[] {
  return [
    refill && 'The refill has not ended. The cluster loses access to the data that is only in the backup.',
    state === 'superseded' &&
      'This site becomes writable again, and diverges from the other site. Stop the other site first.',
  ].filter((risk) => typeof risk === 'string');
}

export function DisableDialog({ backup, onClose }: DialogProps) {
  const [force, setForce] = useState(false);
  const risks = risksOf(backup);
  return (
    <ConfirmChange
      title="Turn off the backup?"
      confirmLabel="Turn off"
      isSubmitDisabled={risks.length > 0 && !force}
      done="Backup turned off"
      onConfirm={() => admin.POST('/v1/backup/disable', { body: { force } })}
      onClose={onClose}
    >
      <p>Later changes are not backed up. The target keeps its objects, and can still be restored.</p>
      {risks.map((risk) => (
        <Notice key={risk} tone="danger">
          {risk}
        </Notice>
      ))}
      {risks.length > 0 && (
        <Checkbox isSelected={force} onChange={setForce}>
          Turn it off anyway
        </Checkbox>
      )}
    </ConfirmChange>
  );
}

export function ResumeDialog({ onClose }: Pick<DialogProps, 'onClose'>) {
  return (
    <ConfirmChange
      title="Resume the paused jobs?"
      confirmLabel="Resume"
      danger={false}
      done="Jobs resumed"
      onConfirm={() => admin.POST('/v1/backup/resume-jobs')}
      onClose={onClose}
    >
      <p>
        Lifecycle rules delete expired objects again, and events and replicas go to the same targets as before
        the restore. Leave them paused in a restore drill.
      </p>
    </ConfirmChange>
  );
}
