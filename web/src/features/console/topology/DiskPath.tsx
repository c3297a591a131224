import { t } from '../../../lib/i18n';
import { displayName } from '../../../ui';
import type { Device } from '../cluster';

/** A disk's path on one line, for places that name its host. */
export function DiskPath({ disk }: { disk: Device }) {
  const text = disk.path ? displayName(disk.path) : t('Disk {disk}', { disk: disk.device });
  return (
    <span className="disk-path" title={text}>
      <bdi dir="ltr">{text}</bdi>
    </span>
  );
}
