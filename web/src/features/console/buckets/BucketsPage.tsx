import { Plus } from 'lucide-react';
import { useState } from 'react';
import { Link } from 'react-aria-components';
import { unwrap } from '../../../api';
import { formatBytes, formatNumber } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { navigate, routes, useLocation } from '../../../lib/router';
import { Checkbox, Name, Page, TextField } from '../../../ui';
import { admin, adminQuery, ChangeButton, ChangeDialog, PagedTable, type Column } from '../shared';
import type { Bucket } from './bucket';
import { BucketPage } from './BucketPage';
import { DisplayNameField } from './DisplayName';
import { Alias, Features, Owner, PublicMark } from './parts';

const COLUMNS: Column<Bucket>[] = [
  {
    title: t('Name'),
    sort: ({ name }) => name,
    cell: (bucket) => (
      <div className="row">
        <Link href={routes.bucket(bucket.name)}>
          <Name>{bucket.name}</Name>
        </Link>
        <Alias bucket={bucket} />
        <PublicMark bucket={bucket} />
      </div>
    ),
  },
  {
    title: t('Owner'),
    sort: ({ owner }) => owner,
    desktopOnly: true,
    cell: (bucket) => <Owner bucket={bucket} />,
  },
  {
    title: t('Features'),
    desktopOnly: true,
    cell: (bucket) => (
      <div className="row wrap">
        <Features bucket={bucket} />
      </div>
    ),
  },
  {
    title: t('Objects'),
    sort: ({ objects }) => objects,
    kind: 'number',
    desktopOnly: true,
    cell: (bucket) => formatNumber(bucket.objects),
  },
  { title: t('Size'), sort: ({ size }) => size, kind: 'number', cell: (bucket) => formatBytes(bucket.size) },
];

function NewBucketDialog({ onClose }: { onClose: () => void }) {
  const [name, setName] = useState('');
  const [label, setLabel] = useState('');
  const [owner, setOwner] = useState('');
  const [versioning, setVersioning] = useState(false);
  const [lock, setLock] = useState(false);
  async function create() {
    const body = {
      name: name.trim(),
      display_name: label.trim() || undefined,
      owner: owner.trim() || null,
      versioning,
      object_lock: lock,
    };
    const bucket = await unwrap(admin.POST('/v1/buckets', { body }));
    navigate(routes.bucket(bucket.name));
  }
  return (
    <ChangeDialog
      title={t('New bucket')}
      submitLabel={t('Create')}
      done={t('Bucket created')}
      onSubmit={create}
      onClose={onClose}
    >
      <TextField
        label={t('Name')}
        hint={t('3 to 63 lower-case letters, digits, hyphens and dots.')}
        isRequired
        autoFocus
        value={name}
        onChange={setName}
      />
      <DisplayNameField value={label} onChange={setLabel} />
      <TextField
        label={t('Owner')}
        hint={t('A user name, or group:NAME for a team space. Leave it empty for the root key.')}
        value={owner}
        onChange={setOwner}
      />
      <div>
        <Checkbox isSelected={versioning || lock} isDisabled={lock} onChange={setVersioning}>
          {t('Keep versions')}
        </Checkbox>
        <Checkbox isSelected={lock} onChange={setLock}>
          {t('Object Lock, which cannot be turned off')}
        </Checkbox>
      </div>
    </ChangeDialog>
  );
}

function BucketList() {
  const [creating, setCreating] = useState(false);
  return (
    <Page
      title={t('Buckets')}
      description={t('The buckets and spaces of all owners.')}
      actions={
        <ChangeButton variant="primary" icon={Plus} onPress={() => setCreating(true)}>
          {t('New bucket')}
        </ChangeButton>
      }
    >
      <PagedTable
        label={t('Buckets')}
        query={(query) => adminQuery('/v1/buckets', { query })}
        searchLabel={t('Search buckets')}
        columns={COLUMNS}
        rowKey={(bucket) => bucket.name}
        empty={t('There are no buckets yet.')}
      />
      {creating && <NewBucketDialog onClose={() => setCreating(false)} />}
    </Page>
  );
}

export function BucketsPage() {
  const name = useLocation().searchParams.get('name');
  return name ? <BucketPage key={name} name={name} /> : <BucketList />;
}
