import { useState } from 'react';
import { formatBytes, formatCount, formatDateTime } from '../../../lib/format';
import { Checkbox, displayName, Notice, Select, TextField } from '../../../ui';
import {
  admin,
  adminQuery,
  ChangeButton,
  ChangeDialog,
  ConfirmChange,
  Facts,
  Section,
  Status,
  useAdminChange,
} from '../shared';
import { hostState, type HostNode } from './layout';
import { ImpactReport, LossImpact } from './LossImpact';

interface DialogProps {
  host: HostNode;
  name: string;
  onClose: () => void;
}

const DURATIONS = [
  { value: '30m', label: '30 minutes' },
  { value: '1h', label: '1 hour' },
  { value: '4h', label: '4 hours' },
  { value: '1d', label: '1 day' },
  { value: '7d', label: '7 days' },
];

const stored = (host: HostNode) => formatBytes(host.disks.reduce((sum, disk) => sum + (disk.live ?? 0), 0));

function MaintenanceDialog({ host, name, onClose }: DialogProps) {
  const [duration, setDuration] = useState('1h');
  const [reason, setReason] = useState('');
  return (
    <ChangeDialog
      title={`Maintenance of ${name}`}
      submitLabel="Start maintenance"
      done={`${name} is in maintenance`}
      onSubmit={() =>
        admin.PUT('/v1/maintenance/{node}', {
          params: { path: { node: host.name } },
          body: { duration, reason },
        })
      }
      onClose={onClose}
    >
      <p>While the host is in maintenance, you can stop it without causing a rebuild of its disks.</p>
      <Select label="Duration" value={duration} options={DURATIONS} onChange={setDuration} />
      <TextField
        label="Reason"
        hint="Optional. Other administrators see it."
        value={reason}
        onChange={setReason}
      />
      <h3>While it is stopped</h3>
      <ImpactReport query={adminQuery('/v1/nodes/{node}/ok-to-stop', { path: { node: host.name } })} />
    </ChangeDialog>
  );
}

function DrainDialog({ host, name, onClose }: DialogProps) {
  return (
    <ConfirmChange
      title={`Drain ${name}?`}
      confirmLabel="Drain"
      done={`${name} is draining`}
      onConfirm={() => admin.POST('/v1/nodes/{node}/drain', { params: { path: { node: host.name } } })}
      onClose={onClose}
    >
      <p>
        The shards on its {formatCount(host.disks.length, 'disk')} ({stored(host)}) move to other hosts. It
        serves reads until it is empty.
      </p>
      <p>
        The move waits if the other hosts cannot take the shards. To undo it, put each disk back in service.
      </p>
    </ConfirmChange>
  );
}

function RemoveDialog({ host, name, onClose }: DialogProps) {
  const [force, setForce] = useState(false);
  const holdsShards = host.disks.some((disk) => !disk.empty);
  return (
    <ConfirmChange
      title={`Remove ${name}?`}
      confirmLabel="Remove"
      done={`${name} is removed`}
      onConfirm={() =>
        admin.DELETE('/v1/nodes/{node}', { params: { path: { node: host.name }, query: { force } } })
      }
      onClose={onClose}
    >
      <p>
        The host leaves the cluster for good, and its certificate is revoked. This is refused while its disks
        hold shards, or if the metadata would lose its quorum.
      </p>
      {host.roles.includes('gateway') && (
        <Notice tone="warning">
          Clients of this gateway lose their connection. That can include this console.
        </Notice>
      )}
      {host.state === 'down' && holdsShards && (
        <Checkbox isSelected={force} onChange={setForce}>
          The host is gone: give up its shards
        </Checkbox>
      )}
      {force && (
        <Notice tone="warning">
          Its shards are rebuilt from the other hosts. Data with too few other shards is lost.
        </Notice>
      )}
    </ConfirmChange>
  );
}

export function HostPanel({ host }: { host: HostNode }) {
  const [dialog, setDialog] = useState<'maintenance' | 'drain' | 'remove'>();
  const name = displayName(host.name);
  const end = useAdminChange(
    () => admin.DELETE('/v1/maintenance/{node}', { params: { path: { node: host.name } } }),
    `The maintenance of ${name} has ended`,
  );
  const state = hostState(host);
  const { maintenance, disks } = host;
  const props = { host, name, onClose: () => setDialog(undefined) };
  return (
    <Section title={`Host ${name}`} actions={<Status tone={state.tone}>{state.label}</Status>}>
      <Facts
        facts={[
          ['Roles', host.roles.replaceAll(',', ', ')],
          ['Address', host.address],
          ['Version', host.version],
          ['Shards', disks.length > 0 && `${stored(host)} on ${formatCount(disks.length, 'disk')}`],
          ['Maintenance ends', maintenance && formatDateTime(Date.parse(maintenance.until))],
          ['Reason', maintenance?.reason ? displayName(maintenance.reason) : undefined],
        ]}
      />
      <div className="row wrap">
        {maintenance ? (
          <ChangeButton isPending={end.isPending} onPress={() => end.mutate()}>
            End maintenance
          </ChangeButton>
        ) : (
          <ChangeButton onPress={() => setDialog('maintenance')}>Maintenance</ChangeButton>
        )}
        {disks.length > 0 && <ChangeButton onPress={() => setDialog('drain')}>Drain</ChangeButton>}
        <ChangeButton onPress={() => setDialog('remove')}>Remove</ChangeButton>
      </div>
      <LossImpact lose={[host.name]} />
      {dialog === 'maintenance' && <MaintenanceDialog {...props} />}
      {dialog === 'drain' && <DrainDialog {...props} />}
      {dialog === 'remove' && <RemoveDialog {...props} />}
    </Section>
  );
}
