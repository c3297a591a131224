import type { AdminSchemas } from '../../../api';
import { formatNumber } from '../../../lib/format';
import { Name } from '../../../ui';
import { admin, ConfirmChange, DialogButton, Loaded, Section, Table, useAdminQuery } from '../shared';
import type { Bucket } from './bucket';

function existingCopy({ existing, scanned, failed }: AdminSchemas['DestinationStatus']): string {
  if (existing === 'none') return 'Not copied';
  const counts = `${formatNumber(scanned)} examined${failed > 0 ? `, ${formatNumber(failed)} failed` : ''}`;
  return `${existing === 'done' ? 'Done' : 'Copying'}: ${counts}`;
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
          title="Copy existing objects?"
          confirmLabel="Copy"
          danger={false}
          done="Copy started"
          onConfirm={() => admin.POST('/v1/buckets/{bucket}/copy-existing', { params })}
          onClose={onClose}
        >
          <p>
            The current version of each object that a rule matches is copied, unless the destination has it.
            Failed copies are retried.
          </p>
        </ConfirmChange>
      )}
    >
      Copy existing objects
    </DialogButton>
  );
  return (
    <Section title="Destinations" actions={copy}>
      <Loaded query={query} rows={1}>
        {(rows) => (
          <Table
            label="Destinations"
            rows={rows}
            rowKey={(row) => row.destination}
            empty="No rule is enabled."
            columns={[
              { title: 'Destination', cell: (row) => <Name>{row.destination}</Name> },
              { title: 'Existing objects', cell: existingCopy },
              { title: 'Waiting changes', kind: 'number', cell: (row) => formatNumber(row.waiting) },
            ]}
          />
        )}
      </Loaded>
    </Section>
  );
}
