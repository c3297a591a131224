import { useQuery } from '@tanstack/react-query';
import { unwrap } from '../../../api';
import { formatBytes } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { Button, ErrorNotice, Notice, Skeleton } from '../../../ui';
import { admin, Facts, Section } from '../shared';
import type { Bucket } from './bucket';

/** A larger bucket is scanned only on request. */
const AUTOMATIC_OBJECTS = 100_000;

async function scan(bucket: string, signal: AbortSignal) {
  const { versions, totals } = await unwrap(
    admin.GET('/v1/buckets/{bucket}/usage', { params: { path: { bucket } }, signal }),
  );
  return { ...versions, ...totals };
}

export function Contents({ bucket }: { bucket: Bucket }) {
  const { data, error, isFetching, refetch } = useQuery({
    // Not under 'admin', or every change in the console would repeat the scan.
    queryKey: ['bucket-contents', bucket.name],
    // The signal fires when the card unmounts.
    queryFn: ({ signal }) => scan(bucket.name, signal),
    enabled: bucket.objects <= AUTOMATIC_OBJECTS,
    gcTime: 0,
    refetchOnWindowFocus: false,
    refetchOnReconnect: false,
  });
  return (
    <Section title={t('What fills this bucket')}>
      {data ? (
        <Facts
          facts={[
            [t('Current data'), formatBytes(data.current)],
            [t('Old versions'), formatBytes(data.old_versions)],
            [t('Trash'), formatBytes(data.trash)],
            [t('Unfinished uploads'), formatBytes(data.unfinished)],
            [t('Total'), <strong>{formatBytes(data.total)}</strong>],
          ]}
        />
      ) : isFetching ? (
        <Skeleton rows={3} />
      ) : (
        <p className="muted">{t('This scans all versions, which takes a while in a large bucket.')}</p>
      )}
      {data && data.old_uploads > 0 && (
        <Notice tone="warning">
          {t(
            '{count, plural, one {# unfinished upload is} other {# unfinished uploads are}} more than seven days old. Add a lifecycle rule that aborts unfinished uploads.',
            { count: data.old_uploads },
          )}
        </Notice>
      )}
      {!isFetching && <ErrorNotice error={error} />}
      <div className="row card-actions">
        <Button isPending={isFetching} onPress={() => void refetch()}>
          {data ? t('Scan again') : t('Scan the bucket')}
        </Button>
      </div>
    </Section>
  );
}
