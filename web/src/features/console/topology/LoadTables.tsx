import type { ReactNode } from 'react';
import { Link } from 'react-aria-components';
import { formatNumber } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { queryString } from '../../../lib/query-string';
import { routes } from '../../../lib/router';
import { Name } from '../../../ui';
import type { Device } from '../cluster';
import { ListTable, Section, Status, type Column } from '../shared';
import { DiskPath } from './DiskPath';
import type { HostNode } from './layout';
import { hostStrain } from './load';
import { cpuText, latencyText, memoryText, NO_VALUE, throughputText } from './LoadFigures';

function Subject({ href, strain, children }: { href: string; strain?: string; children: ReactNode }) {
  return (
    <div className="row wrap">
      <Link href={href}>{children}</Link>
      {strain && <Status tone="warning">{strain}</Status>}
    </div>
  );
}

const HOST_COLUMNS: Column<HostNode>[] = [
  {
    title: t('Host'),
    sort: ({ name }) => name,
    cell: (host) => (
      <Subject href={routes.topology + queryString({ host: host.name })} strain={hostStrain(host)}>
        <Name>{host.name}</Name>
      </Subject>
    ),
  },
  {
    title: t('Load average'),
    sort: ({ load }) => load?.load_average,
    kind: 'number',
    cell: ({ load }) => (load ? cpuText(load) : NO_VALUE),
  },
  {
    title: t('Memory in use'),
    kind: 'number',
    desktopOnly: true,
    cell: ({ load }) => (load ? memoryText(load) : NO_VALUE),
  },
  { title: t('Throughput'), kind: 'number', desktopOnly: true, cell: ({ disks }) => throughputText(disks) },
];

function diskColumns(strains: Map<number, string>): Column<Device>[] {
  return [
    {
      title: t('Disk'),
      sort: ({ host }) => host,
      cell: (disk) => (
        <Subject
          href={routes.topology + queryString({ disk: disk.device })}
          strain={strains.get(disk.device)}
        >
          <Name>{disk.host ?? ''}</Name>
          <DiskPath disk={disk} />
        </Subject>
      ),
    },
    { title: t('Throughput'), kind: 'number', desktopOnly: true, cell: (disk) => throughputText([disk]) },
    {
      title: t('Read latency'),
      sort: ({ load }) => load?.read_latency_ms,
      kind: 'number',
      cell: (disk) => latencyText([disk], 'read'),
    },
    {
      title: t('Write latency'),
      sort: ({ load }) => load?.write_latency_ms,
      kind: 'number',
      cell: (disk) => latencyText([disk], 'write'),
    },
    {
      title: t('Queue'),
      sort: ({ load }) => load?.queue_depth,
      kind: 'number',
      desktopOnly: true,
      cell: ({ load }) => (load ? formatNumber(load.queue_depth) : NO_VALUE),
    },
  ];
}

/** Slow and busy disks come first. The other rows keep their order, so that they do not move with each refresh. */
export function LoadTables({ hosts, strains }: { hosts: HostNode[]; strains: Map<number, string> }) {
  const rank = (disk: Device) => (strains.has(disk.device) ? 0 : 1);
  const disks = hosts.flatMap((host) => host.disks).sort((a, b) => rank(a) - rank(b));
  return (
    <Section
      title={t('Load')}
      description={t(
        'Disk figures are means over the last 5 to 10 seconds. Host figures include other programs.',
      )}
    >
      <ListTable
        label={t('Disk load')}
        columns={diskColumns(strains)}
        rows={disks}
        rowKey={(disk) => String(disk.device)}
        empty={t('There are no disks yet.')}
      />
      <ListTable
        label={t('Host load')}
        columns={HOST_COLUMNS}
        rows={hosts}
        rowKey={(host) => host.name}
        empty={t('There are no hosts yet.')}
      />
    </Section>
  );
}
