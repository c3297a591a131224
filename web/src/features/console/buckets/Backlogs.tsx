import { formatCount, formatDuration } from '../../../lib/format';
import { displayName, ErrorNotice, Notice } from '../../../ui';
import { ServerMessage, useAdminQuery } from '../shared';
import type { Bucket } from './bucket';

/** Warns about the bucket's targets that fail or lag. */
export function Backlogs({ bucket, kind }: { bucket: Bucket; kind: 'replication' | 'events' }) {
  const { data, error } = useAdminQuery('/v1/backlogs', {}, { refreshMs: 5000 });
  if (!data) return <ErrorNotice error={error} />;
  const own = data.backlogs.filter((backlog) => backlog.kind === kind && backlog.bucket === bucket.name);
  return (
    <>
      {own.map(({ target, waiting, oldest_s, cause }, index) => (
        <Notice key={index} tone="warning">
          Delivery to {displayName(target)} {cause ? 'fails' : 'is slow'}. The backlog is{' '}
          {formatCount(waiting, 'change')}, and the oldest has waited {formatDuration(oldest_s)}.{' '}
          {cause && <ServerMessage>{cause}</ServerMessage>}
        </Notice>
      ))}
      {data.omitted > 0 && (
        <Notice>
          The cluster has {formatCount(data.omitted, 'more backlog')} than it lists, which may include this
          bucket's.
        </Notice>
      )}
    </>
  );
}
