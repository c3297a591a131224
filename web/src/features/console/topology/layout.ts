// Arranges hosts and disks into zones and racks.
import type { AdminSchemas } from '../../../api';
import { t } from '../../../lib/i18n';
import type { Device, Host } from '../cluster';
import type { Tone } from '../shared';

export type MaintenanceWindow = AdminSchemas['MaintenanceWindow'];

export interface HostNode extends Host {
  disks: Device[];
  maintenance?: MaintenanceWindow;
  leads: boolean;
}

/** A zone or a rack. */
export interface Place {
  name: string;
  path: string;
  hosts: HostNode[];
}

export interface Zone extends Place {
  racks: Place[];
}

export interface Selection {
  kind: 'zone' | 'rack' | 'host' | 'disk';
  id: string;
}

export interface State {
  label: string;
  tone: Tone;
}

const FILL_WARNING = 0.85;

const byName = (a: { name: string }, b: { name: string }) =>
  a.name.localeCompare(b.name, undefined, { numeric: true });

export function hostNodes(
  hosts: Host[],
  devices: Device[],
  windows: MaintenanceWindow[],
  leader: number,
): HostNode[] {
  return hosts
    .filter((host) => host.state !== 'revoked')
    .map((host) => ({
      ...host,
      disks: devices.filter((device) => device.host === host.name && device.duty !== 'removed'),
      maintenance: windows.find((window) => window.host === host.name),
      leads: host.host === leader,
    }))
    .sort(byName);
}

function places(hosts: HostNode[], depth: number): Place[] {
  const found = new Map<string, Place>();
  for (const host of hosts) {
    const parts = host.place.split('/').slice(0, depth);
    const path = parts.join('/');
    const place = found.get(path) ?? { name: parts.at(-1) ?? '', path, hosts: [] };
    place.hosts.push(host);
    found.set(path, place);
  }
  return [...found.values()].sort(byName);
}

export function zonesOf(hosts: HostNode[]): Zone[] {
  return places(hosts, 1).map((zone) => ({ ...zone, racks: places(zone.hosts, 2) }));
}

/** The mean of the disks' fills, weighted by size, from 0 to 1. */
export function fillOf(disks: Device[]): number {
  const used = disks.reduce((sum, disk) => sum + (disk.fill ?? 0) * (disk.usable_total ?? 0), 0);
  const total = disks.reduce((sum, disk) => sum + (disk.usable_total ?? 0), 0);
  return total > 0 ? used / total : 0;
}

export function diskState(disk: Device): State {
  if (disk.duty === 'out') return { label: t('Out'), tone: 'danger' };
  if (disk.duty === 'draining' && disk.empty) return { label: t('Drained'), tone: 'neutral' };
  if (!disk.up) return { label: t('Down'), tone: 'danger' };
  if (disk.duty === 'draining') return { label: t('Draining'), tone: 'warning' };
  if ((disk.fill ?? 0) >= FILL_WARNING) return { label: t('Nearly full'), tone: 'warning' };
  return { label: t('Serving'), tone: 'accent' };
}

export function hostState(host: HostNode): State {
  if (host.maintenance)
    return { label: host.state === 'up' ? t('Maintenance') : t('Maintenance, down'), tone: 'warning' };
  return host.state === 'up' ? { label: t('Up'), tone: 'accent' } : { label: t('Down'), tone: 'danger' };
}

export function placeState({ hosts }: Place): State {
  const down = hosts.filter((host) => host.state !== 'up').length;
  if (down === hosts.length) return { label: t('Down'), tone: 'danger' };
  if (down > 0) return { label: t('{count, number} down', { count: down }), tone: 'warning' };
  return { label: t('Up'), tone: 'accent' };
}
