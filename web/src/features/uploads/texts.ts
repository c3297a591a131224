// Texts that the app's uploads and upload links share.
import { formatBytes } from '../../lib/format';
import { t } from '../../lib/i18n';
import { displayName } from '../../ui';
import type { Snapshot } from './scheduler';

export const amountText = (sent: number, total: number) =>
  t('{sent} of {total}', { sent: formatBytes(sent), total: formatBytes(total) });

export const unreadableText = (paths: readonly string[]) =>
  t('{count, plural, one {# item} other {# items}} could not be read, starting with “{name}”.', {
    count: paths.length,
    name: displayName(paths[0] ?? ''),
  });

/** The amount, the speed and the remaining time. */
export function progressText(snapshot: Snapshot): string {
  const { counts, remaining, stop, sentBytes, totalBytes, bytesPerSecond } = snapshot;
  if (remaining === 0) {
    const parts = [formatBytes(sentBytes)];
    if (counts.present > 0) parts.push(t('{count, number} already there', { count: counts.present }));
    if (counts.skipped > 0) parts.push(t('{count, number} skipped', { count: counts.skipped }));
    if (counts.cancelled > 0) parts.push(t('{count, number} cancelled', { count: counts.cancelled }));
    return parts.join(' · ');
  }
  const amount = amountText(sentBytes, totalBytes);
  if (stop || bytesPerSecond < 1) return amount;
  return `${amount} · ${formatBytes(bytesPerSecond)}/s · ${timeLeft((totalBytes - sentBytes) / bytesPerSecond)}`;
}

function timeLeft(seconds: number): string {
  if (seconds < 60) return t('{count} s left', { count: Math.max(1, Math.ceil(seconds)) });
  if (seconds < 5400) return t('{count} min left', { count: Math.round(seconds / 60) });
  return t('{count} h left', { count: Math.round(seconds / 3600) });
}
