import { useState } from 'react';
import { formatBytes, formatDateTime } from '../../../lib/format';
import { t } from '../../../lib/i18n';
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
import { percent } from '../figures';
import { fillOf, hostState, type HostNode } from './layout';
import { HostLoad } from './LoadFigures';
import { ImpactReport, LossImpact } from './LossImpact';

interface DialogProps {
  host: HostNode;
  name: string;
  onClose: () => void;
}

const DURATIONS = [
  { value: '30m', label: t('30 minutes') },
  { value: '1h', label: t('1 hour') },
  { value: '4h', label: t('4 hours') },
  { value: '1d', label: t('1 day') },
  { value: '7d', label: t('7 days') },
];

const stored = (host: HostNode) => formatBytes(host.disks.reduce((sum, disk) => sum + (disk.live ?? 0), 0));

function MaintenanceDialog({ host, name, onClose }: DialogProps) {
  const [duration, setDuration] = useState('1h');
  const [reason, setReason] = useState('');
  return (
    <ChangeDialog
      title={t('Maintenance of {name}', { name })}
      submitLabel={t('Start maintenance')}
      done={t('{name} is in maintenance', { name })}
      onSubmit={() =>
        admin.PUT('/v1/maintenance/{node}', {
          params: { path: { node: host.name } },
          body: { duration, reason },
        })
      }
      onClose={onClose}
    >
      <p>{t('While the host is in maintenance, you can stop it without causing a rebuild of its disks.')}</p>
      <Select label={t('Duration')} value={duration} options={DURATIONS} onChange={setDuration} />
      <TextField
        label={t('Reason')}
        hint={t('Optional. Other administrators see it.')}
        value={reason}
        onChange={setReason}
      />
      <h3>{t('While it is stopped')}</h3>
      <ImpactReport query={adminQuery('/v1/nodes/{node}/ok-to-stop', { path: { node: host.name } })} />
    </ChangeDialog>
  );
}

function DrainDialog({ host, name, onClose }: DialogProps) {
  return (
    <ConfirmChange
      title={t('Drain {name}?', { name })}
      confirmLabel={t('Drain')}
      done={t('{name} is draining', { name })}
      onConfirm={() => admin.POST('/v1/nodes/{node}/drain', { params: { path: { node: host.name } } })}
      onClose={onClose}
    >
      <p>
        {t(
          'The shards on its {count, plural, one {# disk} other {# disks}} ({size}) move to other hosts. It serves reads until it is empty.',
          { count: host.disks.length, size: stored(host) },
        )}
      </p>
      <p>
        {t(
          'The move waits if the other hosts cannot take the shards. To undo it, put each disk back in service.',
        )}
      </p>
    </ConfirmChange>
  );
}

function RemoveDialog({ host, name, onClose }: DialogProps) {
  const [force, setForce] = useState(false);
  const holdsShards = host.disks.some((disk) => !disk.empty);
  return (
    <ConfirmChange
      title={t('Remove {name}?', { name })}
      confirmLabel={t('Remove')}
      done={t('{name} is removed', { name })}
      onConfirm={() =>
        admin.DELETE('/v1/nodes/{node}', { params: { path: { node: host.name }, query: { force } } })
      }
      onClose={onClose}
    >
      <p>
        {t(
          'The host leaves the cluster for good, and its certificate is revoked. This is refused while its disks hold shards, or if the metadata would lose its quorum.',
        )}
      </p>
      {host.roles.includes('gateway') && (
        <Notice tone="warning">
          {t('Clients of this gateway lose their connection. That can include this console.')}
        </Notice>
      )}
      {host.state === 'down' && holdsShards && (
        <Checkbox isSelected={force} onChange={setForce}>
          {t('The host is gone: give up its shards')}
        </Checkbox>
      )}
      {force && (
        <Notice tone="warning">
          {t('Its shards are rebuilt from the other hosts. Data with too few other shards is lost.')}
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
    t('The maintenance of {name} has ended', { name }),
  );
  const state = hostState(host);
  const { maintenance, disks } = host;
  const props = { host, name, onClose: () => setDialog(undefined) };
  return (
    <Section title={t('Host {name}', { name })} actions={<Status tone={state.tone}>{state.label}</Status>}>
      <Facts
        facts={[
          [t('Roles'), host.roles.replaceAll(',', ', ')],
          [t('Address'), host.address],
          [t('Version'), host.version],
          [
            t('Shards'),
            disks.length > 0 &&
              t('{size} on {count, plural, one {# disk} other {# disks}}', {
                size: stored(host),
                count: disks.length,
              }),
          ],
          [t('Fill'), disks.some((disk) => disk.fill != null) && percent(fillOf(disks))],
          [t('Maintenance ends'), maintenance && formatDateTime(Date.parse(maintenance.until))],
          [t('Reason'), maintenance?.reason ? displayName(maintenance.reason) : undefined],
        ]}
      />
      <div className="row wrap">
        {maintenance ? (
          <ChangeButton isPending={end.isPending} onPress={() => end.mutate()}>
            {t('End maintenance')}
          </ChangeButton>
        ) : (
          <ChangeButton onPress={() => setDialog('maintenance')}>{t('Maintenance')}</ChangeButton>
        )}
        {disks.length > 0 && <ChangeButton onPress={() => setDialog('drain')}>{t('Drain')}</ChangeButton>}
        <ChangeButton onPress={() => setDialog('remove')}>{t('Remove')}</ChangeButton>
      </div>
      <HostLoad host={host} />
      <LossImpact lose={[host.name]} />
      {dialog === 'maintenance' && <MaintenanceDialog {...props} />}
      {dialog === 'drain' && <DrainDialog {...props} />}
      {dialog === 'remove' && <RemoveDialog {...props} />}
    </Section>
  );
}
