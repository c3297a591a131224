import { useState } from 'react';
import { unwrap, type AdminSchemas } from '../../../api';
import { asSentence, formatNumber } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { Notice, Select, TextField } from '../../../ui';
import { usePools, type Pool } from '../cluster';
import { admin, ChangeButton, ChangeDialog, Loaded, Section, Status, Table } from '../shared';

const DOMAINS = [
  { value: 'device', label: t('Disk') },
  { value: 'node', label: t('Host') },
  { value: 'rack', label: t('Rack') },
  { value: 'zone', label: t('Zone') },
];

const PROFILE = /^(\d+)\+(\d+)$/;

function profileHint(profile: string): string {
  const [data = 0, parity = 0] = PROFILE.exec(profile)?.slice(1).map(Number) ?? [];
  if (data === 0) return t('Data shards + parity shards, such as 4+2.');
  return t("Survives the loss of {parity} of {shards} shards, and takes {factor} times the data's size.", {
    parity,
    shards: data + parity,
    factor: formatNumber(Number((1 + parity / data).toFixed(2))),
  });
}

/** The first line of the reply confirms the change. Any further line is a warning. */
function outcome({ message }: AdminSchemas['Said']): string {
  const warnings = message.split('\n').slice(1).map(asSentence);
  return t('Pool changed. {details}', {
    details: warnings.join(' ') || t('The Jobs page shows any migration.'),
  });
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
      title={t('Change the pool')}
      submitLabel={t('Change the pool')}
      danger
      isSubmitDisabled={isSame}
      done={outcome}
      onSubmit={() => unwrap(admin.PATCH('/v1/pools', { body: change }))}
      onClose={onClose}
    >
      <TextField
        label={t('Erasure profile')}
        hint={profileHint(profile)}
        value={profile}
        validate={(text) => (PROFILE.test(text) ? null : t('Enter a profile such as 4+2.'))}
        onChange={setProfile}
      />
      <Select label={t('Failure domain')} value={domain} options={DOMAINS} onChange={setDomain} />
      <TextField
        label={t('Placement groups')}
        type="number"
        min={1}
        hint={t('Now {count, number}. Leave it empty to let the cluster choose.', { count: pool.groups })}
        value={groups}
        onChange={setGroups}
      />
      <Notice tone="warning">
        {t(
          "A new profile or failure domain rewrites all of the pool's data in the background. The data stays readable. A layout that the disks cannot hold is refused.",
        )}
      </Notice>
    </ChangeDialog>
  );
}

export function Pools() {
  const pools = usePools();
  const [changing, setChanging] = useState<Pool>();
  return (
    <Section title={t('Pools')}>
      <Loaded query={pools} rows={1}>
        {(rows) => (
          <Table
            label={t('Pools')}
            rows={rows}
            rowKey={(pool) => String(pool.pool)}
            empty={t('There is no pool yet. Run "holdfast pool create" when the storage hosts have joined.')}
            columns={[
              {
                title: t('Storage class'),
                cell: (pool) => (
                  <div className="row wrap">
                    {pool.pool === 0 ? t('Default') : pool.class}
                    {pool.change && <Status tone="warning">{t('Migrating')}</Status>}
                  </div>
                ),
              },
              { title: t('Profile'), cell: (pool) => pool.profile },
              {
                title: t('Failure domain'),
                desktopOnly: true,
                cell: (pool) => DOMAINS.find(({ value }) => value === pool.domain)?.label,
              },
              {
                title: t('Disks'),
                kind: 'number',
                desktopOnly: true,
                cell: (pool) => formatNumber(pool.devices),
              },
              {
                title: t('Groups'),
                kind: 'number',
                desktopOnly: true,
                cell: (pool) => formatNumber(pool.groups),
              },
              {
                title: t('Actions'),
                kind: 'actions',
                cell: (pool) => <ChangeButton onPress={() => setChanging(pool)}>{t('Change')}</ChangeButton>,
              },
            ]}
          />
        )}
      </Loaded>
      {changing && <PoolDialog pool={changing} onClose={() => setChanging(undefined)} />}
    </Section>
  );
}
