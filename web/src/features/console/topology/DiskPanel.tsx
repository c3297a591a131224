import { useState } from 'react';
import type { AdminSchemas } from '../../../api';
import { formatBytes, formatNumber } from '../../../lib/format';
import { Checkbox, displayName, Notice } from '../../../ui';
import type { Device } from '../cluster';
import { admin, ChangeButton, ConfirmChange, Facts, Section, Status, useAdminChange } from '../shared';
import { diskState, fillOf, percent } from './layout';
import { LossImpact } from './LossImpact';

interface DialogProps {
  disk: Device;
  onClose: () => void;
}

const order = ({ device }: Device, body: AdminSchemas['DeviceOrder']) =>
  admin.PATCH('/v1/devices/{device}', { params: { path: { device } }, body });

function DrainDialog({ disk, onClose }: DialogProps) {
  return (
    <ConfirmChange
      title={`Drain disk ${disk.device}?`}
      confirmLabel="Drain"
      done={`Disk ${disk.device} is draining`}
      onConfirm={() => order(disk, { duty: 'draining' })}
      onClose={onClose}
    >
      <p>
        Its shards ({formatBytes(disk.live ?? 0)}) move to other disks. It serves reads until it is empty, and
        can then be unplugged.
      </p>
      <p>
        The move waits if the other disks cannot take the shards. You can put the disk back in service at any
        time.
      </p>
    </ConfirmChange>
  );
}

function ReplaceDialog({ disk, onClose }: DialogProps) {
  return (
    <ConfirmChange
      title={`Replace disk ${disk.device}?`}
      confirmLabel="Replace"
      done={`An empty disk may now replace disk ${disk.device}`}
      onConfirm={() => order(disk, { replaceable: true })}
      onClose={onClose}
    >
      <p>
        Mount the new, empty disk on {displayName(disk.host ?? 'its host')} at{' '}
        {disk.path ? (
          <code className="inline-code">{displayName(disk.path)}</code>
        ) : (
          'the path of the old one'
        )}
        .
      </p>
      <p>
        The cluster accepts it in place of the old disk, gives up the old disk's shards, and rebuilds them
        from the other disks.
      </p>
      {disk.up && (
        <Notice tone="warning">This disk still works. Drain it instead, to keep full redundancy.</Notice>
      )}
    </ConfirmChange>
  );
}

function RemoveDialog({ disk, onClose }: DialogProps) {
  const [force, setForce] = useState(false);
  return (
    <ConfirmChange
      title={`Remove disk ${disk.device}?`}
      confirmLabel="Remove"
      done={`Disk ${disk.device} is removed`}
      onConfirm={() => order(disk, { duty: 'removed', force })}
      onClose={onClose}
    >
      <p>The disk leaves the cluster for good. This is refused while it holds shards: drain it first.</p>
      {!disk.up && !disk.empty && (
        <Checkbox isSelected={force} onChange={setForce}>
          The disk is dead: give up its shards
        </Checkbox>
      )}
      {force && (
        <Notice tone="warning">
          Its shards are rebuilt from the other disks. Data with too few other shards is lost.
        </Notice>
      )}
    </ConfirmChange>
  );
}

export function DiskPanel({ disk }: { disk: Device }) {
  const [dialog, setDialog] = useState<'drain' | 'replace' | 'remove'>();
  const resume = useAdminChange(
    () => order(disk, { duty: 'serving' }),
    `Disk ${disk.device} is back in service`,
  );
  const state = diskState(disk);
  const props = { disk, onClose: () => setDialog(undefined) };
  return (
    <Section title={`Disk ${disk.device}`} actions={<Status tone={state.tone}>{state.label}</Status>}>
      <Facts
        facts={[
          ['Host', disk.host && displayName(disk.host)],
          ['Path', disk.path && displayName(disk.path)],
          ['Shards', disk.live != null && `${formatBytes(disk.live)} (${percent(fillOf([disk]))})`],
          ['Free', disk.free != null && formatBytes(disk.free)],
          [
            'Placement groups',
            formatNumber(disk.groups) +
              (disk.leaving > 0 ? `, and ${formatNumber(disk.leaving)} leaving` : ''),
          ],
        ]}
      />
      <div className="row wrap">
        {disk.duty === 'draining' ? (
          <ChangeButton isPending={resume.isPending} onPress={() => resume.mutate()}>
            Put in service
          </ChangeButton>
        ) : (
          <ChangeButton onPress={() => setDialog('drain')}>Drain</ChangeButton>
        )}
        <ChangeButton onPress={() => setDialog('replace')}>Replace</ChangeButton>
        <ChangeButton onPress={() => setDialog('remove')}>Remove</ChangeButton>
      </div>
      <LossImpact lose={[String(disk.device)]} />
      {dialog === 'drain' && <DrainDialog {...props} />}
      {dialog === 'replace' && <ReplaceDialog {...props} />}
      {dialog === 'remove' && <RemoveDialog {...props} />}
    </Section>
  );
}
