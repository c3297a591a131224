// Names and numbers that several pages of the console show.
import { formatNumber } from '../../lib/format';
import { t } from '../../lib/i18n';
import { displayName } from '../../ui/Name';
import type { Device } from './cluster';

/** "host:/path". It is the disk's number if the leader has not heard from the host since its start. */
export function diskName({ device, host, path }: Pick<Device, 'device'> & Partial<Device>): string {
  return host && path ? displayName(`${host}:${path}`) : String(device);
}

/** One message, because t('Out') alone is the state of a disk. */
export const direction = (way: 'in' | 'out') => t('{way, select, in {In} other {Out}}', { way });

export const percent = (share: number) => (share > 0 && share < 0.01 ? '<1%' : `${Math.round(share * 100)}%`);

export const twoDigits = (value: number) => formatNumber(Number(value.toPrecision(2)));

export const formatLatency = (ms: number) =>
  ms >= 1000 ? `${twoDigits(ms / 1000)} s` : `${twoDigits(ms)} ms`;
