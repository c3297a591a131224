// Finds the disks and hosts whose load stands out.
import { t } from '../../../lib/i18n';
import type { Device, Host } from '../cluster';

/** A disk that keeps up has only a few operations waiting. */
const BUSY_QUEUE = 32;

const LATENCIES = ['read_latency_ms', 'write_latency_ms'] as const;

/** Undefined for a disk that is idle or reports no load. */
export function worstLatency({ load }: Device): number | undefined {
  const known = LATENCIES.flatMap((kind) => load?.[kind] ?? []);
  return known.length > 0 ? Math.max(...known) : undefined;
}

/** A label for the worst fault that the server reports. */
export function diskFault({ faults }: Device): string | undefined {
  if (faults?.includes('device_hung')) return t('Not answering');
  if (faults?.includes('device_read_errors')) return t('Read errors');
  return faults?.includes('device_slow') ? t('Slow') : undefined;
}

/** The labels of the sick and the busy disks, by number. */
export function diskStrains(disks: Device[]): Map<number, string> {
  const strains = new Map<number, string>();
  for (const disk of disks) {
    const fault = diskFault(disk);
    if (fault) strains.set(disk.device, fault);
    else if ((disk.load?.queue_depth ?? 0) >= BUSY_QUEUE) strains.set(disk.device, t('Busy'));
  }
  return strains;
}

/** A label for a host with more work than CPUs. */
export function hostStrain({ load }: Host): string | undefined {
  return load && load.load_average > load.cpus ? t('Busy') : undefined;
}
