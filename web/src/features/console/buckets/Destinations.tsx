import type { AdminSchemas } from '../../../api';
import { formatNumber } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { Name } from '../../../ui';
import { admin, ConfirmChange, DialogButton, Loaded, Section, Table, useAdminQuery } from '../shared';
import type { Bucket } from './bucket';

function existingCopy({ existing, scanned, failed }: AdminSchemas['DestinationStatus']): string {
  if (existing === 'none') return t('Not copied');
  return existing === 'done'
    ? t('Done: {scanned, number} examined{failed, plural, =0 {} other {, # failed}}', { scanned, failed })
    : t('Copying: {scanned, number} examined{failed, plural, =0 {} other {, # failed}}', { scanned, failed });
}

/** The progress of a bucket's replication. */
export function Destinations({ bucket }: { bucket: Bucket }) {
  const params = { path: { bucket: bucket.name } };
  const query = useAdminQuery('/v1/buckets/{bucket}/replication', params, { refreshMs: 5000 });
  const copy = (
    <DialogButton
      isDisabled={!query.data?.length}
      dialog={(onClose) => (
        <ConfirmChange
          title={t('Copy existing objects?')}
          confirmLabel={t('Copy')}
          danger={false}
          done={t('Copy started')}
          onConfirm={() => admin.POST('/v1/buckets/{bucket}/copy-existing', { params })}
          onClose={onClose}
        >
          <p>
            {t(
              'The current version of each object that a rule matches is copied, unless the destination has it. Failed copies are retried.',
            )}
          </p>
        </ConfirmChange>
      )}
    >
      {t('Copy existing objects')}
    </DialogButton>
  );
  return (
    <Section title={t('Destinations')} actions={copy}>
      <Loaded query={query} rows={1}>
        {(rows) => (
          <Table
            label={t('Destinations')}
            rows={rows}
            rowKey={(row) => row.destination}
            empty={t('No rule is enabled.')}
            columns={[
              { title: t('Destination'), cell: (row) => <Name>{row.destination}</Name> },
              { title: t('Existing objects'), cell: existingCopy },
              { title: t('Skipped'), kind: 'number', cell: (row) => formatNumber(row.skipped ?? 0) },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}
