import { t } from '../../../lib/i18n';
import { Checkbox } from '../../../ui';
import { admin, Loaded, Section, useAdminChange, useAdminQuery, useCanChange } from '../shared';
import type { Bucket } from './bucket';

export function PurgePolicy({ bucket }: { bucket: Bucket }) {
  const params = { path: { bucket: bucket.name } };
  const query = useAdminQuery('/v1/purge-policies/{bucket}', params);
  const canChange = useCanChange();
  const change = useAdminChange(
    (administrators_only: boolean) =>
      admin.PUT('/v1/purge-policies/{bucket}', { params, body: { administrators_only } }),
    (_, isReserved) =>
      isReserved ? t('Purging is reserved for administrators') : t('Purging is no longer reserved'),
  );
  return (
    <Section
      title={t('Permanent deletion')}
      description={t(
        'When it is reserved, only administrators can purge the trash, and only the root key can delete versions through S3. Lifecycle rules still apply.',
      )}
    >
      <Loaded query={query} rows={1}>
        {(policy) => (
          <Checkbox
            isSelected={policy.administrators_only}
            isDisabled={!canChange}
            onChange={(isReserved) => change.mutate(isReserved)}
          >
            {t('Reserve for administrators')}
          </Checkbox>
        )}
      </Loaded>
    </Section>
  );
}
