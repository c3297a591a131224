import { ownerLabel } from '../../../api';
import { t } from '../../../lib/i18n';
import { Badge, Name } from '../../../ui';
import { Status } from '../shared';
import { ROOT_OWNER, type Bucket } from './bucket';

export const OWNER_HINT = t('A user name, or group:NAME for a team space.');

export function Owner({ bucket }: { bucket: Bucket }) {
  return <Name>{bucket.owner === ROOT_OWNER ? t('Root key') : ownerLabel(bucket.owner)}</Name>;
}

/** The display name, if the bucket has one. */
export function Alias({ bucket: { name, display_name } }: { bucket: Bucket }) {
  return display_name !== name && <Name className="muted">{display_name}</Name>;
}

export function Features({ bucket }: { bucket: Bucket }) {
  const features = {
    [t('Versioned')]: bucket.versioning === 'enabled',
    [t('Locked')]: bucket.object_lock,
    [t('Encrypted')]: bucket.encrypted,
    [t('Lifecycle')]: bucket.lifecycle_rules > 0,
    [t('Replicated')]: bucket.replication_rules > 0,
    [t('Events')]: bucket.events,
  };
  return Object.entries(features).map(([label, isOn]) => isOn && <Badge key={label}>{label}</Badge>);
}

export function PublicMark({ bucket }: { bucket: Bucket }) {
  return (
    bucket.public && (
      <Status tone="warning">
        {bucket.public_links > 0
          ? t('Public: {count, plural, one {# link} other {# links}}', { count: bucket.public_links })
          : t('Public')}
      </Status>
    )
  );
}
