import { useState } from 'react';
import { Button as AriaButton } from 'react-aria-components';
import type { AdminSchemas } from '../../../api';
import { formatBytes, formatDuration, formatNumber } from '../../../lib/format';
import { Badge, Dialog, Notice, ProgressBar } from '../../../ui';
import { Facts, Loaded, Section, ServerMessage, Table, useAdminQuery } from '../shared';
import { Figure } from './Figure';

type Report = AdminSchemas['DurabilityReport'];

/** The bar is full at S3's eleven nines. */
const NINES_GOAL = 11;

/** Rounded down, so that an estimate never looks better than it is. */
const floored = (value: number) => (Math.floor(value * 10) / 10).toFixed(1);
const nines = (value: number) => `${floored(value)} nines`;
const yearly = (rate: number) => `${formatNumber(rate * 100)}% a year`;
const hours = (value: number) => formatDuration(value * 3600);

function inputs(report: Report): [source: string, label: string, value: string][] {
  return [
    ['profile', 'Erasure profile', `${report.shards - report.spare}+${report.spare}`],
    ['hosts', 'Storage hosts', formatNumber(report.hosts)],
    ['groups', 'Placement groups', formatNumber(report.groups)],
    ['voters', 'Metadata voters', formatNumber(report.voters)],
    ['live', 'Data on the fullest disk', formatBytes(report.live_bytes)],
    ['afr', 'Disk failures', yearly(report.afr)],
    ['host_afr', 'Host failures', yearly(report.host_afr)],
    ['latent', 'Unreadable shards', yearly(report.latent)],
    ['detect', 'Time until a rebuild starts', hours(report.detect_hours)],
    ['rate', 'Rebuild rate', `${formatBytes(report.rebuild_bytes_per_second)}/s`],
    ['replace', 'Time to replace hardware', hours(report.replace_hours)],
    ['scrub', 'Scrub period', hours(report.scrub_hours)],
    ['packs', 'Packs for each object', formatNumber(report.packs)],
  ];
}

function InputsDialog({ report, onClose }: { report: Report; onClose: () => void }) {
  return (
    <Dialog title="Durability estimate" wide onClose={onClose}>
      <p className="muted">
        The chance that an object survives a year. Three nines are 99.9%. The estimate is only as good as its
        assumed failure rates.
      </p>
      {report.damage.map((text) => (
        <Notice key={text} tone="warning">
          <ServerMessage>{text}</ServerMessage>
        </Notice>
      ))}
      <Facts
        facts={[
          ['Now', nines(report.nines)],
          ["An object's shards", nines(report.object_nines)],
          ['The metadata', nines(report.metadata_nines)],
          ['After repairs', report.damage.length > 0 && nines(report.nines_when_repaired)],
          ['With full disks', nines(report.nines_when_full)],
          ...Object.entries(report.other_pools).map(
            ([name, value]) => [`Shards in ${name}`, nines(value)] as const,
          ),
        ]}
      />
      <div>
        <Table
          label="Inputs"
          rows={inputs(report)}
          rowKey={([source]) => source}
          empty="No inputs."
          columns={[
            { title: 'Input', cell: ([, label]) => label },
            { title: 'Value', kind: 'number', cell: ([, , value]) => value },
            {
              title: 'Source',
              kind: 'number',
              cell: ([source]) => (
                <Badge tone={report.sources[source] === 'assumed' ? 'warning' : 'neutral'}>
                  {report.sources[source]}
                </Badge>
              ),
            },
          ]}
        />
      </div>
      {report.advice.map((text) => (
        <Notice key={text}>
          <ServerMessage>{text}</ServerMessage>
        </Notice>
      ))}
    </Dialog>
  );
}

export function DurabilityCard() {
  const query = useAdminQuery('/v1/durability', {}, { refreshMs: 5000 });
  const [isOpen, setOpen] = useState(false);
  const open = query.data && (
    <AriaButton className="text-button" onPress={() => setOpen(true)}>
      Show inputs
    </AriaButton>
  );
  return (
    <Section title="Durability" actions={open}>
      <Loaded query={query} rows={2}>
        {(report) => (
          <div className="tight">
            <Figure value={floored(report.nines)}>nines a year, estimated</Figure>
            <ProgressBar
              label="Durability, out of eleven nines"
              value={report.nines / NINES_GOAL}
              danger={report.damage.length > 0}
            />
            <Facts
              facts={[
                [`Shards, ${report.shards - report.spare}+${report.spare}`, nines(report.object_nines)],
                ['Metadata', nines(report.metadata_nines)],
              ]}
            />
            {isOpen && <InputsDialog report={report} onClose={() => setOpen(false)} />}
          </div>
        )}
      </Loaded>
    </Section>
  );
}
