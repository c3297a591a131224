import { useState } from 'react';
import { formatBytes, formatNumber } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { ProgressBar } from '../../../ui';
import {
  admin,
  allowanceText,
  ChangeDialog,
  CountField,
  DialogButton,
  Facts,
  fieldToBytes,
  Loaded,
  Section,
  SizeField,
  sizeField,
  useAdminQuery,
} from '../shared';
import type { Bucket } from './bucket';

const AMOUNTS = [
  ['bytes', t('Size, with unfinished uploads'), formatBytes],
  ['objects', t('Versions and delete markers'), formatNumber],
] as const;

export function BucketQuota({ bucket }: { bucket: Bucket }) {
  const query = useAdminQuery('/v1/bucket-quotas/{bucket}', { path: { bucket: bucket.name } });
  return (
    <Section title={t('Bucket quota')}>
      <Loaded query={query} rows={2}>
        {(quota) =>
          AMOUNTS.map(([name, label, format]) => {
            const { used, limit } = quota[name];
            return (
              <div key={name} className="tight">
                <Facts facts={[[label, allowanceText(quota[name], format)]]} />
                {limit != null && (
                  <ProgressBar label={label} value={used / limit} danger={used >= limit * 0.9} />
                )}
              </div>
            );
          })
        }
      </Loaded>
      <div className="row card-actions">
        <DialogButton dialog={(onClose) => <QuotaDialog bucket={bucket} onClose={onClose} />}>
          {t('Set bucket quota')}
        </DialogButton>
      </div>
    </Section>
  );
}

function QuotaDialog({ bucket, onClose }: { bucket: Bucket; onClose: () => void }) {
  const [size, setSize] = useState(sizeField(bucket.quota_bytes));
  const [objects, setObjects] = useState(bucket.quota_objects);
  const bytes = fieldToBytes(size);
  const body = { bytes, objects: objects ?? null, no_bytes: bytes === null, no_objects: objects == null };
  return (
    <ChangeDialog
      title={t('Quota of {name}', { name: bucket.name })}
      submitLabel={t('Save')}
      done={t('Quota saved')}
      onSubmit={() =>
        admin.PATCH('/v1/bucket-quotas/{bucket}', { params: { path: { bucket: bucket.name } }, body })
      }
      onClose={onClose}
    >
      <p>
        {t('Writes beyond the quota are refused, and nothing is deleted. The owner’s quota applies too.')}
      </p>
      <SizeField label={t('Size')} hint={t('Leave it empty for no limit.')} value={size} onChange={setSize} />
      <CountField
        label={t('Objects')}
        hint={t('Old versions and the trash count too. Leave it empty for no limit.')}
        value={objects}
        onChange={setObjects}
      />
    </ChangeDialog>
  );
}
