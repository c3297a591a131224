import { useState } from 'react';
import type { AdminSchemas } from '../../../api';
import { t } from '../../../lib/i18n';
import { Checkbox, Notice, TextField } from '../../../ui';
import { admin, ConfirmChange, useAdminQuery } from '../shared';
import { ROOT_OWNER, type Bucket } from './bucket';
import { OWNER_HINT } from './parts';

const STOPS: Record<AdminSchemas['StoppedSetting'], string> = {
  acl: t("The bucket's ACL stops working."),
  access_log: t('The S3 access log needs a target bucket of the new owner.'),
  replication: t('Replication stops, because the remote is not open to this owner.'),
  webhook: t('Webhooks that are given by address stop working.'),
};

function describeKeys({ access, keys, holders }: AdminSchemas['AffectedKeys']): string {
  const values = { count: keys, names: holders.join(', ') };
  return {
    kept: t('Keys that keep access: {count} ({names})', values),
    lost: t('Keys that lose access: {count} ({names})', values),
    gained: t('Keys that gain access: {count} ({names})', values),
  }[access];
}

function Effects({ effects }: { effects: AdminSchemas['HandOverEffects'] }) {
  const affected = effects.affected.filter(({ keys }) => keys > 0);
  return (
    <>
      {affected.map((keys) => (
        <p key={keys.owner}>{describeKeys(keys)}</p>
      ))}
      {effects.stops.map((setting) => (
        <Notice key={setting} tone="warning">
          {STOPS[setting]}
        </Notice>
      ))}
    </>
  );
}

interface Props {
  bucket: Bucket;
  /** The owner stays, and only the root account's access ends. */
  endsRootAccess?: boolean;
  onClose: () => void;
}

export function HandOverDialog({ bucket, endsRootAccess = false, onClose }: Props) {
  const [to, setTo] = useState(endsRootAccess ? bucket.owner : '');
  const [keeps, setKeeps] = useState(!endsRootAccess);
  const path = { bucket: bucket.name };
  const canKeep = (bucket.owner === ROOT_OWNER || bucket.root_access) && to.trim() !== ROOT_OWNER;
  const order = { to: to.trim(), keep_root_access: canKeep && keeps };
  const { data: effects } = useAdminQuery(
    '/v1/buckets/{bucket}/hand-over',
    { path, query: order },
    { enabled: order.to !== '' },
  );
  const name = bucket.name;
  return (
    <ConfirmChange
      title={endsRootAccess ? t('End access to {name}?', { name }) : t('Hand over {name}?', { name })}
      confirmLabel={endsRootAccess ? t('End their access') : t('Hand over')}
      done={endsRootAccess ? t('Access ended') : t('Bucket handed over')}
      onConfirm={() => admin.POST('/v1/buckets/{bucket}/hand-over', { params: { path }, body: order })}
      onClose={onClose}
    >
      {endsRootAccess ? (
        <p>{t("The root account's IAM users and roles lose access, unless the bucket policy allows it.")}</p>
      ) : (
        <>
          <p>
            {t(
              "The bucket and all its objects get a new owner, and count against that owner's quota. The current owner loses access. ACLs stop working; the policy stays. So do the shares, but those of a disabled or deleted owner are suspended until they are adopted.",
            )}
          </p>
          <TextField
            label={t('New owner')}
            hint={`${OWNER_HINT} ${t('The root account is {name}.', { name: ROOT_OWNER })}`}
            isRequired
            autoFocus
            value={to}
            onChange={setTo}
          />
          {canKeep && (
            <Checkbox isSelected={keeps} onChange={setKeeps}>
              {t("The root account's applications keep their access")}
            </Checkbox>
          )}
        </>
      )}
      {effects && <Effects effects={effects} />}
    </ConfirmChange>
  );
}
