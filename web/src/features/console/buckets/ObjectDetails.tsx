import { useQuery } from '@tanstack/react-query';
import { unwrap } from '../../../api';
import { formatBytes, formatDateTime } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { Dialog, displayName } from '../../../ui';
import { admin, Facts, Loaded } from '../shared';
import type { Bucket } from './bucket';
import { paramsOf, type StoredObject } from './objects';

function Pairs({ title, pairs }: { title: string; pairs: Record<string, string> }) {
  const facts = Object.entries(pairs).map(
    ([name, value]) => [displayName(name), displayName(value)] as const,
  );
  return (
    <div className="tight">
      <h3>{title}</h3>
      {facts.length > 0 ? <Facts facts={facts} /> : <p className="muted">{t('None')}</p>}
    </div>
  );
}

interface ObjectDetailsProps {
  bucket: Bucket;
  object: StoredObject;
  onClose: () => void;
}

export function ObjectDetails({ bucket, object: { key, version_id }, onClose }: ObjectDetailsProps) {
  const body = { key, version_id };
  // Each request is an audit entry, so it is not repeated in the background.
  const query = useQuery({
    queryKey: ['object-details', bucket.name, body],
    queryFn: () =>
      unwrap(admin.POST('/v1/buckets/{bucket}/inspect-object', { params: paramsOf(bucket.name), body })),
    staleTime: Infinity,
    gcTime: 0,
  });
  const time = (text?: string | null) => text && formatDateTime(Date.parse(text));
  return (
    <Dialog title={t('Object details')} wide onClose={onClose}>
      <Loaded query={query} rows={6}>
        {(details) => (
          <div className="stack object-details" role="group" aria-label={t('Details')} tabIndex={0}>
            <Facts
              facts={[
                [t('Key'), displayName(key)],
                [t('Size'), formatBytes(details.size)],
                [t('Modified'), time(details.last_modified)],
                [t('Content type'), details.content_type],
                [t('Version'), details.version_id],
                ['ETag', details.etag],
                ...Object.entries(details.checksums).map(([name, sum]) => [name.toUpperCase(), sum] as const),
                [t('Storage class'), details.storage_class],
                [t('Encryption'), details.encryption ?? t('None')],
                [t('Encryption key'), details.kms_key],
                [t('Retention mode'), details.retention_mode],
                [t('Retained until'), time(details.retain_until)],
                [t('Legal hold'), details.legal_hold && t('On')],
                [t('Replication'), details.replication_status],
              ]}
            />
            <Pairs title={t('Tags')} pairs={details.tags} />
            <Pairs title={t('Metadata')} pairs={details.metadata} />
            <Pairs title={t('HTTP headers')} pairs={details.headers} />
          </div>
        )}
      </Loaded>
    </Dialog>
  );
}
