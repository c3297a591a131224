import { Plus } from 'lucide-react';
import { useState } from 'react';
import { Link } from 'react-aria-components';
import { unwrap } from '../../../api';
import { formatBytes, formatNumber } from '../../../lib/format';
import { navigate, routes, useLocation } from '../../../lib/router';
import { Checkbox, Name, Page, TextField } from '../../../ui';
import { admin, adminQuery, ChangeButton, ChangeDialog, PagedTable, type Column } from '../shared';
import type { Bucket } from './bucket';
import { BucketPage } from './BucketPage';
import { DisplayNameField } from './DisplayName';
import { Alias, Features, Owner, OWNER_HINT, PublicMark } from './parts';

const COLUMNS: Column<Bucket>[] = [
  {
    title: 'Name',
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
  { title: 'Owner', desktopOnly: true, cell: (bucket) => <Owner bucket={bucket} /> },
  {
    title: 'Features',
    desktopOnly: true,
    cell: (bucket) => (
      <div className="row wrap">
        <Features bucket={bucket} />
      </div>
    ),
  },
  { title: 'Objects', kind: 'number', desktopOnly: true, cell: (bucket) => formatNumber(bucket.objects) },
  { title: 'Size', kind: 'number', cell: (bucket) => formatBytes(bucket.size) },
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
      title="New bucket"
      submitLabel="Create"
      done="Bucket created"
      onSubmit={create}
      onClose={onClose}
    >
      <TextField
        label="Name"
        hint="3 to 63 lower-case letters, digits, hyphens and dots."
        isRequired
        autoFocus
        value={name}
        onChange={setName}
      />
      <DisplayNameField value={label} onChange={setLabel} />
      <TextField
        label="Owner"
        hint={`${OWNER_HINT} Leave it empty for the root key.`}
        value={owner}
        onChange={setOwner}
      />
      <div>
        <Checkbox isSelected={versioning || lock} isDisabled={lock} onChange={setVersioning}>
          Keep versions
        </Checkbox>
        <Checkbox isSelected={lock} onChange={setLock}>
          Object Lock, which cannot be turned off
        </Checkbox>
      </div>
    </ChangeDialog>
  );
}

function BucketList() {
  const [creating, setCreating] = useState(false);
  return (
    <Page
      title="Buckets"
      description="The buckets and spaces of all owners."
      actions={
        <ChangeButton variant="primary" icon={Plus} onPress={() => setCreating(true)}>
          New bucket
        </ChangeButton>
      }
    >
      <PagedTable
        label="Buckets"
        query={(query) => adminQuery('/v1/buckets', { query })}
        searchLabel="Search buckets"
        columns={COLUMNS}
        rowKey={(bucket) => bucket.name}
        empty="There are no buckets yet."
      />
      {creating && <NewBucketDialog onClose={() => setCreating(false)} />}
    </Page>
  );
}

export function BucketsPage() {
  const name = useLocation().searchParams.get('name');
  return name ? <BucketPage key={name} name={name} /> : <BucketList />;
}
