// The load of one disk or host, for its panel.
import type { ReactNode } from 'react';
import { formatBytes, formatNumber } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import type { Device, Host } from '../cluster';
import { formatLatency, twoDigits } from '../figures';
import { Facts } from '../shared';
import type { HostNode } from './layout';

type DiskFigures = NonNullable<Device['load']>;
type HostFigures = NonNullable<Host['load']>;

export const NO_VALUE = '–';

const loadsOf = (disks: Device[]) => disks.flatMap(({ load }) => load ?? []);

const sum = (loads: DiskFigures[], value: (load: DiskFigures) => number) =>
  loads.reduce((total, load) => total + value(load), 0);

export function throughputText(disks: Device[]): string {
  const loads = loadsOf(disks);
  const bytes = sum(loads, (load) => load.read_bytes_per_s + load.write_bytes_per_s);
  return loads.length > 0 ? `${formatBytes(Math.round(bytes))}/s` : NO_VALUE;
}

/** The mean over all reads or writes of the disks. */
export function latencyText(disks: Device[], kind: 'read' | 'write'): string {
  const loads = loadsOf(disks);
  const count = (load: DiskFigures) => (kind === 'read' ? load.reads_per_s : load.writes_per_s);
  const ms = (load: DiskFigures) => (kind === 'read' ? load.read_latency_ms : load.write_latency_ms) ?? 0;
  const all = sum(loads, count);
  return all > 0 ? formatLatency(sum(loads, (load) => ms(load) * count(load)) / all) : NO_VALUE;
}

export const cpuText = ({ load_average, cpus }: HostFigures) =>
  t('{load} on {cpus, plural, one {# CPU} other {# CPUs}}', { load: twoDigits(load_average), cpus });

export const memoryText = ({ memory_total: total, memory_available: available }: HostFigures) =>
  t('{part} of {total}', { part: formatBytes(Math.max(0, total - available)), total: formatBytes(total) });

function diskFacts(disks: Device[]): [string, string][] {
  const loads = loadsOf(disks);
  if (loads.length === 0) return [];
  const rate = (count: (load: DiskFigures) => number, bytes: (load: DiskFigures) => number) =>
    `${twoDigits(sum(loads, count))}/s, ${formatBytes(Math.round(sum(loads, bytes)))}/s`;
  return [
    [
      t('Disk reads'),
      rate(
        (load) => load.reads_per_s,
        (load) => load.read_bytes_per_s,
      ),
    ],
    [
      t('Disk writes'),
      rate(
        (load) => load.writes_per_s,
        (load) => load.write_bytes_per_s,
      ),
    ],
    [t('Read latency'), latencyText(disks, 'read')],
    [t('Write latency'), latencyText(disks, 'write')],
    [t('Queue'), formatNumber(sum(loads, (load) => load.queue_depth))],
  ];
}

function LoadPart({ facts }: { facts: [string, ReactNode][] }) {
  return (
    <div className="tight panel-part">
      <h3>{t('Load')}</h3>
      {facts.length > 0 ? <Facts facts={facts} /> : <p className="muted">{t('No load is reported.')}</p>}
    </div>
  );
}

export function DiskLoad({ disk }: { disk: Device }) {
  return <LoadPart facts={diskFacts([disk])} />;
}

export function HostLoad({ host: { load, disks } }: { host: HostNode }) {
  const machine: [string, string][] = load
    ? [
        [t('Load average'), cpuText(load)],
        [t('Memory in use'), memoryText(load)],
      ]
    : [];
  return <LoadPart facts={[...machine, ...diskFacts(disks)]} />;
}
