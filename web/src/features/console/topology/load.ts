// Finds the disks and hosts whose load stands out.
import { t } from '../../../lib/i18n';
import type { Device, Host } from '../cluster';

/** A healthy hard disk answers faster, including an fsync. */
const SLOW_MS = 100;
/** A slow disk also takes this many times the cluster's median, so that load on all disks marks none. */
const SLOW_FACTOR = 3;
/** This is slow whatever the other disks do. */
const STALLED_MS = 1000;
/** A disk that keeps up has only a few operations waiting. */
const BUSY_QUEUE = 32;

const LATENCIES = ['read_latency_ms', 'write_latency_ms'] as const;

/** Undefined for a disk that is idle or reports no load. */
export function worstLatency({ load }: Device): number | undefined {
  const known = LATENCIES.flatMap((kind) => load?.[kind] ?? []);
  return known.length > 0 ? Math.max(...known) : undefined;
}

/** The labels of the slow and the busy disks, by number. */
export function diskStrains(disks: Device[]): Map<number, string> {
  const limits = LATENCIES.map((kind) => {
    const sorted = disks.flatMap(({ load }) => load?.[kind] ?? []).sort((a, b) => a - b);
    const median = sorted[Math.floor((sorted.length - 1) / 2)] ?? 0;
    return { kind, ms: Math.min(STALLED_MS, Math.max(SLOW_MS, SLOW_FACTOR * median)) };
  });
  const strains = new Map<number, string>();
  for (const { device, load } of disks) {
    if (!load) continue;
    if (limits.some(({ kind, ms }) => (load[kind] ?? 0) >= ms)) strains.set(device, t('Slow'));
    else if (load.queue_depth >= BUSY_QUEUE) strains.set(device, t('Busy'));
  }
  return strains;
}

/** A label for a host with more work than CPUs. */
export function hostStrain({ load }: Host): string | undefined {
  return load && load.load_average > load.cpus ? t('Busy') : undefined;
}
