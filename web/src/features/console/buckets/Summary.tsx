import { useState } from 'react';
import { groupOf, ownerLabel } from '../../../api';
import { formatBytes, formatCount, formatDateTime, formatNumber } from '../../../lib/format';
import { navigate, routes } from '../../../lib/router';
import { displayName, Notice, ProgressBar, TextField } from '../../../ui';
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
import { DisplayName } from './DisplayName';
import { Owner, OWNER_HINT } from './parts';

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
      title={`Quota of ${displayName(ownerLabel(owner))}`}
      submitLabel="Save"
      done="Quota saved"
      onSubmit={() => setQuota(owner, quota)}
      onClose={onClose}
    >
      <p>
        The quota covers all buckets of this owner, with their versions. Writes beyond it are refused, and
        nothing is deleted.
      </p>
      <SizeField label="Quota" hint="Leave it empty for no limit." value={size} onChange={setSize} />
    </ChangeDialog>
  );
}

function HandOverDialog({ bucket, onClose }: DialogProps) {
  const [to, setTo] = useState('');
  return (
    <ConfirmChange
      title={`Hand over ${bucket.name}?`}
      confirmLabel="Hand over"
      done="Bucket handed over"
      onConfirm={() =>
        admin.POST('/v1/buckets/{bucket}/hand-over', {
          params: { path: { bucket: bucket.name } },
          body: { to: to.trim() },
        })
      }
      onClose={onClose}
    >
      <p>
        The bucket and all its objects get a new owner, and count against that owner's quota. The current
        owner loses access. ACLs stop working; the policy stays. So do the shares, but those of a disabled or
        deleted owner are suspended until they are adopted.
      </p>
      <TextField label="New owner" hint={OWNER_HINT} isRequired autoFocus value={to} onChange={setTo} />
    </ConfirmChange>
  );
}

function DeleteDialog({ bucket, onClose }: DialogProps) {
  async function remove() {
    await admin.DELETE('/v1/buckets/{bucket}', { params: { path: { bucket: bucket.name } } });
    navigate(routes.buckets, { replace: true });
  }
  return (
    <ConfirmChange
      title={`Delete ${bucket.name}?`}
      confirmLabel="Delete"
      done="Bucket deleted"
      onConfirm={remove}
      onClose={onClose}
    >
      <p>The bucket and its settings are deleted for good, and anybody can then take its name.</p>
      {bucket.objects > 0 && (
        <Notice tone="warning">
          Only an empty bucket can be deleted. This one has{' '}
          {formatCount(bucket.objects, 'object or version', 'objects or versions')}.
        </Notice>
      )}
    </ConfirmChange>
  );
}

export function Summary({ bucket }: { bucket: Bucket }) {
  const [dialog, setDialog] = useState<'quota' | 'hand-over' | 'delete'>();
  const hasAccount = bucket.owner !== ROOT_OWNER;
  const used = useUsedBytes(bucket.owner);
  const quota = bucket.owner_quota;
  const props = { bucket, onClose: () => setDialog(undefined) };
  return (
    <div className="card-pairs">
      <Section title="Usage">
        <Facts
          facts={[
            ['Size', formatBytes(bucket.size)],
            ['Objects and versions', formatNumber(bucket.objects)],
            ['Created', formatDateTime(bucket.created_ms)],
          ]}
        />
        <div className="row card-actions">
          <ChangeButton onPress={() => setDialog('delete')}>Delete bucket</ChangeButton>
        </div>
      </Section>
      <Section title="Owner and quota">
        <Facts
          facts={[
            ['Owner', <Owner bucket={bucket} />],
            ['Quota', quota == null ? 'No limit' : formatBytes(quota)],
            ["Used by the owner's buckets", used !== undefined && formatBytes(used)],
          ]}
        />
        {quota != null && used !== undefined && (
          <ProgressBar label="Quota used" value={used / quota} danger={used >= quota * 0.9} />
        )}
        <div className="row wrap card-actions">
          {hasAccount && <ChangeButton onPress={() => setDialog('quota')}>Set quota</ChangeButton>}
          <ChangeButton onPress={() => setDialog('hand-over')}>Hand over</ChangeButton>
        </div>
      </Section>
      <BucketQuota bucket={bucket} />
      <DisplayName bucket={bucket} />
      {dialog === 'quota' && <QuotaDialog {...props} />}
      {dialog === 'hand-over' && <HandOverDialog {...props} />}
      {dialog === 'delete' && <DeleteDialog {...props} />}
    </div>
  );
}
