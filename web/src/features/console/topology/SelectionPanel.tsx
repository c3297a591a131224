import { formatNumber } from '../../../lib/format';
import { displayName } from '../../../ui';
import { Facts, Section, Status } from '../shared';
import { DiskPanel } from './DiskPanel';
import { HostPanel } from './HostPanel';
import { fillOf, percent, placeState, type Place, type Selection, type Zone } from './layout';
import { LossImpact } from './LossImpact';

function Totals({ hosts }: Pick<Place, 'hosts'>) {
  const disks = hosts.flatMap((host) => host.disks);
  const upOf = (up: unknown[], all: unknown[]) => `${formatNumber(up.length)} of ${formatNumber(all.length)}`;
  return (
    <Facts
      facts={[
        [
          'Hosts up',
          upOf(
            hosts.filter((host) => host.state === 'up'),
            hosts,
          ),
        ],
        [
          'Disks up',
          upOf(
            disks.filter((disk) => disk.up),
            disks,
          ),
        ],
        ['Fill', percent(fillOf(disks))],
      ]}
    />
  );
}

function PlacePanel({ noun, place }: { noun: string; place: Place }) {
  const state = placeState(place);
  return (
    <Section
      title={`${noun} ${displayName(place.name)}`}
      actions={<Status tone={state.tone}>{state.label}</Status>}
    >
      <Totals hosts={place.hosts} />
      {/* By host, because a zone can have the name of a host or a rack. */}
      <LossImpact lose={place.hosts.map((host) => host.name)} />
    </Section>
  );
}

export function SelectionPanel({ zones, selected }: { zones: Zone[]; selected?: Selection }) {
  const hosts = zones.flatMap((zone) => zone.hosts);
  const is = (kind: Selection['kind'], id: string | number) =>
    selected?.kind === kind && selected.id === String(id);

  const disk = hosts.flatMap((host) => host.disks).find(({ device }) => is('disk', device));
  if (disk) return <DiskPanel key={disk.device} disk={disk} />;
  const host = hosts.find(({ name }) => is('host', name));
  if (host) return <HostPanel key={host.name} host={host} />;
  const rack = zones.flatMap((zone) => zone.racks).find(({ path }) => is('rack', path));
  if (rack) return <PlacePanel noun="Rack" place={rack} />;
  const zone = zones.find(({ path }) => is('zone', path));
  if (zone) return <PlacePanel noun="Zone" place={zone} />;
  return (
    <Section
      title="Cluster"
      description="Select a zone, rack, host or disk to manage it, and to see what its loss would do."
    >
      <Totals hosts={hosts} />
    </Section>
  );
}
