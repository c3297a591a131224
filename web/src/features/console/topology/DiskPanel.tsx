import { useState } from 'react';
import type { AdminSchemas } from '../../../api';
import { formatBytes, formatNumber } from '../../../lib/format';
import { rich, t } from '../../../lib/i18n';
import { Checkbox, displayName, Notice } from '../../../ui';
import type { Device } from '../cluster';
import { admin, ChangeButton, ConfirmChange, Facts, Section, Status, useAdminChange } from '../shared';
import { diskName, percent } from '../figures';
import { diskState } from './layout';
import { diskFault } from './load';
import { DiskLoad } from './LoadFigures';
import { LossImpact } from './LossImpact';

interface DialogProps {
  disk: Device;
  onClose: () => void;
}

const order = ({ device }: Device, body: AdminSchemas['DeviceOrder']) =>
  admin.PATCH('/v1/devices/{device}', { params: { path: { device } }, body });

/** A dialog's title can cut off the end of a long path. */
function FullPath({ disk }: { disk: Device }) {
  return disk.path ? <Facts facts={[[t('Path'), displayName(disk.path)]]} /> : null;
}

function DrainDialog({ disk, onClose }: DialogProps) {
  return (
    <ConfirmChange
      title={t('Drain disk {disk}?', { disk: diskName(disk) })}
      confirmLabel={t('Drain')}
      done={t('Disk {disk} is draining', { disk: diskName(disk) })}
      onConfirm={() => order(disk, { duty: 'draining' })}
      onClose={onClose}
    >
      <FullPath disk={disk} />
      <p>
        {t(
          'Its shards ({size}) move to other disks. It serves reads until it is empty, and can then be unplugged.',
          { size: formatBytes(disk.live ?? 0) },
        )}
      </p>
      <p>
        {t(
          'The move waits if the other disks cannot take the shards. You can put the disk back in service at any time.',
        )}
      </p>
    </ConfirmChange>
  );
}

function ReplaceDialog({ disk, onClose }: DialogProps) {
  return (
    <ConfirmChange
      title={t('Replace disk {disk}?', { disk: diskName(disk) })}
      confirmLabel={t('Replace')}
      done={t('An empty disk may now replace disk {disk}', { disk: diskName(disk) })}
      onConfirm={() => order(disk, { replaceable: true })}
      onClose={onClose}
    >
      <p>
        {disk.host && disk.path
          ? rich('Mount the new, empty disk on {host} at {path}.', {
              host: displayName(disk.host),
              path: <code className="inline-code">{displayName(disk.path)}</code>,
            })
          : t('Mount the new, empty disk on the same host, at the path of the old one.')}
      </p>
      <p>
        {t(
          "The cluster accepts it in place of the old disk, gives up the old disk's shards, and rebuilds them from the other disks.",
        )}
      </p>
      {disk.up && (
        <Notice tone="warning">
          {t('This disk still works. Drain it instead, to keep full redundancy.')}
        </Notice>
      )}
    </ConfirmChange>
  );
}

function RemoveDialog({ disk, onClose }: DialogProps) {
  const [force, setForce] = useState(false);
  return (
    <ConfirmChange
      title={t('Remove disk {disk}?', { disk: diskName(disk) })}
      confirmLabel={t('Remove')}
      done={t('Disk {disk} is removed', { disk: diskName(disk) })}
      onConfirm={() => order(disk, { duty: 'removed', force })}
      onClose={onClose}
    >
      <FullPath disk={disk} />
      <p>
        {t('The disk leaves the cluster for good. This is refused while it holds shards: drain it first.')}
      </p>
      {!disk.up && !disk.empty && (
        <Checkbox isSelected={force} onChange={setForce}>
          {t('The disk is dead: give up its shards')}
        </Checkbox>
      )}
      {force && (
        <Notice tone="warning">
          {t('Its shards are rebuilt from the other disks. Data with too few other shards is lost.')}
        </Notice>
      )}
    </ConfirmChange>
  );
}

export function DiskPanel({ disk }: { disk: Device }) {
  const [dialog, setDialog] = useState<'drain' | 'replace' | 'remove'>();
  const resume = useAdminChange(
    () => order(disk, { duty: 'serving' }),
    t('Disk {disk} is back in service', { disk: diskName(disk) }),
  );
  const acknowledge = useAdminChange(
    () => admin.POST('/v1/devices/{device}/acknowledge', { params: { path: { device: disk.device } } }),
    t('The read errors are acknowledged'),
  );
  const state = diskState(disk);
  const props = { disk, onClose: () => setDialog(undefined) };
  return (
    <Section
      title={t('Disk {disk}', { disk: diskName(disk) })}
      actions={<Status tone={state.tone}>{state.label}</Status>}
    >
      <Facts
        facts={[
          [t('Host'), disk.host && displayName(disk.host)],
          [t('Path'), disk.path && displayName(disk.path)],
          [t('Number in commands'), <code key="number">{disk.device}</code>],
          [t('Fault'), diskFault(disk)],
          [t('Read errors'), disk.read_errors ? formatNumber(disk.read_errors) : undefined],
          [t('Fill'), disk.fill != null && percent(disk.fill)],
          [t('Shards'), disk.live != null && formatBytes(disk.live)],
          [t('Free'), disk.free != null && formatBytes(disk.free)],
          [
            t('Placement groups'),
            disk.leaving > 0
              ? t('{groups, number}, and {leaving, number} leaving', {
                  groups: disk.groups,
                  leaving: disk.leaving,
                })
              : formatNumber(disk.groups),
          ],
        ]}
      />
      <div className="row wrap">
        {disk.faults?.includes('device_read_errors') && (
          <ChangeButton isPending={acknowledge.isPending} onPress={() => acknowledge.mutate()}>
            {t('Acknowledge read errors')}
          </ChangeButton>
        )}
        {disk.duty === 'draining' ? (
          <ChangeButton isPending={resume.isPending} onPress={() => resume.mutate()}>
            {t('Put in service')}
          </ChangeButton>
        ) : (
          <ChangeButton onPress={() => setDialog('drain')}>{t('Drain')}</ChangeButton>
        )}
        <ChangeButton onPress={() => setDialog('replace')}>{t('Replace')}</ChangeButton>
        <ChangeButton onPress={() => setDialog('remove')}>{t('Remove')}</ChangeButton>
      </div>
      <DiskLoad disk={disk} />
      <LossImpact lose={[String(disk.device)]} />
      {dialog === 'drain' && <DrainDialog {...props} />}
      {dialog === 'replace' && <ReplaceDialog {...props} />}
      {dialog === 'remove' && <RemoveDialog {...props} />}
    </Section>
  );
}
