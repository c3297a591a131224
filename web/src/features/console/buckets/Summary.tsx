import { useState } from 'react';
import { groupOf, ownerLabel } from '../../../api';
import { formatBytes, formatDateTime, formatNumber } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { navigate, routes } from '../../../lib/router';
import { displayName, Notice, ProgressBar } from '../../../ui';
import { setGroupQuota, setUserQuota } from '../people/model';
import {
  admin,
  ChangeButton,
  ChangeDialog,
  ConfirmChange,
  Facts,
  fieldToBytes,
  Section,
  SizeField,
  sizeField,
  useAdminQuery,
} from '../shared';
import { ROOT_OWNER, type Bucket } from './bucket';
import { BucketQuota } from './BucketQuota';
import { Contents } from './Contents';
import { ContentSearch } from './ContentSearch';
import { DisplayName } from './DisplayName';
import { HandOverDialog } from './HandOverDialog';
import { Owner } from './parts';

interface DialogProps {
  bucket: Bucket;
  onClose: () => void;
}

function setQuota(owner: string, quota: number | null): Promise<unknown> {
  const group = groupOf(owner);
  return group ? setGroupQuota(group, quota) : setUserQuota(owner, quota);
}

/** The bytes in all buckets of an owner. The root key has no account that counts them. */
function useUsedBytes(owner: string): number | undefined {
  const group = groupOf(owner) ?? '';
  const isUser = !group && owner !== ROOT_OWNER;
  const ofGroup = useAdminQuery('/v1/user-groups/{group}', { path: { group } }, { enabled: group !== '' });
  const ofUser = useAdminQuery('/v1/users/{user}', { path: { user: owner } }, { enabled: isUser });
  return (group ? ofGroup : ofUser).data?.used;
}

function QuotaDialog({ bucket: { owner, owner_quota }, onClose }: DialogProps) {
  const [size, setSize] = useState(sizeField(owner_quota));
  const quota = fieldToBytes(size);
  return (
    <ChangeDialog
      title={t('Quota of {name}', { name: displayName(ownerLabel(owner)) })}
      submitLabel={t('Save')}
      done={t('Quota saved')}
      onSubmit={() => setQuota(owner, quota)}
      onClose={onClose}
    >
      <p>
        {t(
          'The quota covers all buckets of this owner, with their versions. Writes beyond it are refused, and nothing is deleted.',
        )}
      </p>
      <SizeField
        label={t('Quota')}
        hint={t('Leave it empty for no limit.')}
        value={size}
        onChange={setSize}
      />
    </ChangeDialog>
  );
}

function DeleteDialog({ bucket, onClose }: DialogProps) {
  async function remove() {
    await admin.DELETE('/v1/buckets/{bucket}', { params: { path: { bucket: bucket.name } } });
    navigate(routes.buckets, { replace: true });
  }
  return (
    <ConfirmChange
      title={t('Delete {name}?', { name: bucket.name })}
      confirmLabel={t('Delete')}
      done={t('Bucket deleted')}
      onConfirm={remove}
      onClose={onClose}
    >
      <p>{t('The bucket and its settings are deleted for good, and anybody can then take its name.')}</p>
      {bucket.objects > 0 && (
        <Notice tone="warning">
          {t(
            'Only an empty bucket can be deleted. This one has {count, plural, one {# object or version} other {# objects or versions}}.',
            { count: bucket.objects },
          )}
        </Notice>
      )}
    </ConfirmChange>
  );
}

export function Summary({ bucket }: { bucket: Bucket }) {
  const [dialog, setDialog] = useState<'quota' | 'hand-over' | 'root-access' | 'delete'>();
  const hasAccount = bucket.owner !== ROOT_OWNER;
  const used = useUsedBytes(bucket.owner);
  const quota = bucket.owner_quota;
  const props = { bucket, onClose: () => setDialog(undefined) };
  return (
    <div className="card-pairs">
      <Section title={t('Usage')}>
        <Facts
          facts={[
            [t('Size'), formatBytes(bucket.size)],
            [t('Objects and versions'), formatNumber(bucket.objects)],
            [t('Created'), formatDateTime(bucket.created_ms)],
          ]}
        />
        {bucket.minio_defaults && (
          <p className="muted small">
            {t('This bucket has MinIO’s defaults for CORS, unfinished uploads and leading slashes in keys.')}
          </p>
        )}
        <div className="row card-actions">
          <ChangeButton onPress={() => setDialog('delete')}>{t('Delete bucket')}</ChangeButton>
        </div>
      </Section>
      <Section title={t('Owner and quota')}>
        <Facts
          facts={[
            [t('Owner'), <Owner bucket={bucket} />],
            [t('Keys of the root account'), bucket.root_access && t('Keep access')],
            [t('Quota'), quota == null ? t('No limit') : formatBytes(quota)],
            [t("Used by the owner's buckets"), used !== undefined && formatBytes(used)],
          ]}
        />
        {quota != null && used !== undefined && (
          <ProgressBar label={t('Quota used')} value={used / quota} danger={used >= quota * 0.9} />
        )}
        <div className="row wrap card-actions">
          {hasAccount && <ChangeButton onPress={() => setDialog('quota')}>{t('Set quota')}</ChangeButton>}
          <ChangeButton onPress={() => setDialog('hand-over')}>{t('Hand over')}</ChangeButton>
          {bucket.root_access && (
            <ChangeButton onPress={() => setDialog('root-access')}>{t('End their access')}</ChangeButton>
          )}
        </div>
      </Section>
      <Contents bucket={bucket} />
      <BucketQuota bucket={bucket} />
      <DisplayName bucket={bucket} />
      <ContentSearch bucket={bucket} />
      {dialog === 'quota' && <QuotaDialog {...props} />}
      {dialog === 'hand-over' && <HandOverDialog {...props} />}
      {dialog === 'root-access' && <HandOverDialog {...props} endsRootAccess />}
      {dialog === 'delete' && <DeleteDialog {...props} />}
    </div>
  );
}
