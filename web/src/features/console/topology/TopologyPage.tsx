import { Plus } from 'lucide-react';
import { useEffect, useRef, useState } from 'react';
import { t } from '../../../lib/i18n';
import { queryString } from '../../../lib/query-string';
import { navigate, routes, useLocation } from '../../../lib/router';
import { Page } from '../../../ui';
import { LIVE, useStatus } from '../cluster';
import { ChangeButton, Loaded, useAdminQuery } from '../shared';
import { AddHostDialog } from './AddHostDialog';
import { ClusterMap } from './ClusterMap';
import { hostNodes, zonesOf, type Selection, type Zone } from './layout';
import { diskStrains } from './load';
import { LoadTables } from './LoadTables';
import { Partitions } from './Partitions';
import { Pools } from './Pools';
import { SelectionPanel } from './SelectionPanel';
import './topology.css';

function Explorer({ zones }: { zones: Zone[] }) {
  const { search, searchParams } = useLocation();
  const kind = (['zone', 'rack', 'host', 'disk'] as const).find((name) => searchParams.has(name));
  const selected = kind && { kind, id: searchParams.get(kind) ?? '' };
  const select = (part: Selection) =>
    navigate(routes.topology + queryString({ [part.kind]: part.id }), { replace: true });

  const hosts = zones.flatMap((zone) => zone.hosts);
  const strains = diskStrains(hosts.flatMap((host) => host.disks));

  // In a narrow window the panel is below the map.
  const panel = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (search) panel.current?.scrollIntoView({ block: 'nearest' });
  }, [search]);

  return (
    <div className="topology">
      <ClusterMap zones={zones} strains={strains} selected={selected} onSelect={select} />
      <div ref={panel} className="topology-panel">
        <SelectionPanel zones={zones} selected={selected} />
      </div>
      <div className="stack">
        <LoadTables hosts={hosts} strains={strains} />
        <Pools />
        <Partitions />
      </div>
    </div>
  );
}

export function TopologyPage() {
  const status = useStatus();
  const hosts = useAdminQuery('/v1/nodes', {}, LIVE);
  const windows = useAdminQuery('/v1/maintenance', {}, { refreshMs: 15_000 }).data ?? [];
  const [adding, setAdding] = useState(false);
  return (
    <Page
      title={t('Topology')}
      actions={
        <ChangeButton variant="primary" icon={Plus} onPress={() => setAdding(true)}>
          {t('Add a host')}
        </ChangeButton>
      }
    >
      <Loaded query={status} rows={6}>
        {({ devices, leader }) => (
          <Loaded query={hosts} rows={6}>
            {(all) => <Explorer zones={zonesOf(hostNodes(all, devices, windows, leader))} />}
          </Loaded>
        )}
      </Loaded>
      {adding && <AddHostDialog onClose={() => setAdding(false)} />}
    </Page>
  );
}
