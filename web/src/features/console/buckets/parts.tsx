import { ownerLabel } from '../../../api';
import { formatCount } from '../../../lib/format';
import { Badge, Name } from '../../../ui';
import { Status } from '../shared';
import { ROOT_OWNER, type Bucket } from './bucket';

export const OWNER_HINT = 'A user name, or group:NAME for a team space.';

export function Owner({ bucket }: { bucket: Bucket }) {
  return <Name>{bucket.owner === ROOT_OWNER ? 'Root key' : ownerLabel(bucket.owner)}</Name>;
}

/** The display name, if the bucket has one. */
export function Alias({ bucket: { name, display_name } }: { bucket: Bucket }) {
  return display_name !== name && <Name className="muted">{display_name}</Name>;
}

export function Features({ bucket }: { bucket: Bucket }) {
  const features = {
    Versioned: bucket.versioning === 'enabled',
    Locked: bucket.object_lock,
    Encrypted: bucket.encrypted,
    Lifecycle: bucket.lifecycle_rules > 0,
    Replicated: bucket.replication_rules > 0,
    Events: bucket.events,
  };
  return Object.entries(features).map(([label, isOn]) => isOn && <Badge key={label}>{label}</Badge>);
}

export function PublicMark({ bucket }: { bucket: Bucket }) {
  return (
    bucket.public && (
      <Status tone="warning">
        {bucket.public_links > 0 ? `Public: ${formatCount(bucket.public_links, 'link')}` : 'Public'}
      </Status>
    )
  );
}
