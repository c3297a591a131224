import { useState } from 'react';
import { unwrap, type AdminSchemas } from '../../../api';
import { asSentence, formatNumber } from '../../../lib/format';
import { Notice, Select, TextField } from '../../../ui';
import { usePools, type Pool } from '../cluster';
import { admin, ChangeButton, ChangeDialog, Loaded, Section, Status, Table } from '../shared';

const DOMAINS = [
  { value: 'device', label: 'Disk' },
  { value: 'node', label: 'Host' },
  { value: 'rack', label: 'Rack' },
  { value: 'zone', label: 'Zone' },
];

const PROFILE = /^(\d+)\+(\d+)$/;

function profileHint(profile: string): string {
  const [data = 0, parity = 0] = PROFILE.exec(profile)?.slice(1).map(Number) ?? [];
  if (data === 0) return 'Data shards + parity shards, such as 4+2.';
  return `Survives the loss of ${parity} of ${data + parity} shards, and takes ${(1 + parity / data).toFixed(2)} times the data's size.`;
}

/** The first line of the reply confirms the change. Any further line is a warning. */
function outcome({ message }: AdminSchemas['Said']): string {
  const warnings = message.split('\n').slice(1).map(asSentence);
  return `Pool changed. ${warnings.join(' ') || 'The Jobs page shows any migration.'}`;
}

function PoolDialog({ pool, onClose }: { pool: Pool; onClose: () => void }) {
  const [profile, setProfile] = useState(pool.profile);
  const [domain, setDomain] = useState(pool.domain);
  const [groups, setGroups] = useState('');
  const isSame = profile === pool.profile && domain === pool.domain && groups === '';
  const change = {
    profile,
    domain,
    groups: groups ? Number(groups) : null,
    class: pool.pool === 0 ? null : pool.class,
  };
  return (
    <ChangeDialog
      title="Change the pool"
      submitLabel="Change the pool"
      danger
      isSubmitDisabled={isSame}
      done={outcome}
      onSubmit={() => unwrap(admin.PATCH('/v1/pools', { body: change }))}
      onClose={onClose}
    >
      <TextField
        label="Erasure profile"
        hint={profileHint(profile)}
        value={profile}
        validate={(text) => (PROFILE.test(text) ? null : 'Enter a profile such as 4+2.')}
        onChange={setProfile}
      />
      <Select label="Failure domain" value={domain} options={DOMAINS} onChange={setDomain} />
      <TextField
        label="Placement groups"
        type="number"
        min={1}
        hint={`Now ${formatNumber(pool.groups)}. Leave it empty to let the cluster choose.`}
        value={groups}
        onChange={setGroups}
      />
      <Notice tone="warning">
        A new profile or failure domain rewrites all of the pool's data in the background. The data stays
        readable. A layout that the disks cannot hold is refused.
      </Notice>
    </ChangeDialog>
  );
}

export function Pools() {
  const pools = usePools();
  const [changing, setChanging] = useState<Pool>();
  return (
    <Section title="Pools">
      <Loaded query={pools} rows={1}>
        {(rows) => (
          <Table
            label="Pools"
            rows={rows}
            rowKey={(pool) => String(pool.pool)}
            empty='There is no pool yet. Run "holdfast pool create" when the storage hosts have joined.'
            columns={[
              {
                title: 'Storage class',
                cell: (pool) => (
                  <div className="row wrap">
                    {pool.pool === 0 ? 'Default' : pool.class}
                    {pool.change && <Status tone="warning">Migrating</Status>}
                  </div>
                ),
              },
              { title: 'Profile', cell: (pool) => pool.profile },
              {
                title: 'Failure domain',
                desktopOnly: true,
                cell: (pool) => DOMAINS.find(({ value }) => value === pool.domain)?.label,
              },
              {
                title: 'Disks',
                kind: 'number',
                desktopOnly: true,
                cell: (pool) => formatNumber(pool.devices),
              },
              {
                title: 'Groups',
                kind: 'number',
                desktopOnly: true,
                cell: (pool) => formatNumber(pool.groups),
              },
              {
                title: 'Actions',
                kind: 'actions',
                cell: (pool) => <ChangeButton onPress={() => setChanging(pool)}>Change</ChangeButton>,
              },
            ]}
          />
        )}
      </Loaded>
      {changing && <PoolDialog pool={changing} onClose={() => setChanging(undefined)} />}
    </Section>
  );
}
