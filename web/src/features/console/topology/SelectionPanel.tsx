import { formatNumber } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { displayName } from '../../../ui';
import { clusterFill, useCapacity } from '../cluster';
import { percent } from '../figures';
import { Facts, Section, Status } from '../shared';
import { DiskPanel } from './DiskPanel';
import { HostPanel } from './HostPanel';
import { fillOf, placeState, type Place, type Selection, type Zone } from './layout';
import { LossImpact } from './LossImpact';

function Totals({ hosts, fill }: { hosts: Place['hosts']; fill: number | undefined }) {
  const disks = hosts.flatMap((host) => host.disks);
  const upOf = (up: unknown[], all: unknown[]) =>
    t('{part} of {total}', { part: formatNumber(up.length), total: formatNumber(all.length) });
  return (
    <Facts
      facts={[
        [
          t('Hosts up'),
          upOf(
            hosts.filter((host) => host.state === 'up'),
            hosts,
          ),
        ],
        [
          t('Disks up'),
          upOf(
            disks.filter((disk) => disk.up),
            disks,
          ),
        ],
        [t('Fill'), fill !== undefined && percent(fill)],
      ]}
    />
  );
}

function PlacePanel({ title, place, fill }: { title: string; place: Place; fill: number | undefined }) {
  const state = placeState(place);
  return (
    <Section title={title} actions={<Status tone={state.tone}>{state.label}</Status>}>
      <Totals hosts={place.hosts} fill={fill} />
      {/* By host, because a zone can have the name of a host or a rack. */}
      <LossImpact lose={place.hosts.map((host) => host.name)} />
    </Section>
  );
}

export function SelectionPanel({ zones, selected }: { zones: Zone[]; selected?: Selection }) {
  const hosts = zones.flatMap((zone) => zone.hosts);
  const capacity = useCapacity().data;
  const whole = capacity && clusterFill(capacity);
  // A place with all hosts is the cluster, and shows the same figure as the overview.
  const fillAt = (place: Place) =>
    place.hosts.length === hosts.length ? whole : fillOf(place.hosts.flatMap((host) => host.disks));
  const is = (kind: Selection['kind'], id: string | number) =>
    selected?.kind === kind && selected.id === String(id);

  const disk = hosts.flatMap((host) => host.disks).find(({ device }) => is('disk', device));
  if (disk) return <DiskPanel key={disk.device} disk={disk} />;
  const host = hosts.find(({ name }) => is('host', name));
  if (host) return <HostPanel key={host.name} host={host} />;
  const rack = zones.flatMap((zone) => zone.racks).find(({ path }) => is('rack', path));
  if (rack)
    return (
      <PlacePanel
        title={t('Rack {name}', { name: displayName(rack.name) })}
        place={rack}
        fill={fillAt(rack)}
      />
    );
  const zone = zones.find(({ path }) => is('zone', path));
  if (zone)
    return (
      <PlacePanel
        title={t('Zone {name}', { name: displayName(zone.name) })}
        place={zone}
        fill={fillAt(zone)}
      />
    );
  return (
    <Section
      title={t('Cluster')}
      description={t('Select a zone, rack, host or disk to manage it, and to see what its loss would do.')}
    >
      <Totals hosts={hosts} fill={whole} />
    </Section>
  );
}
