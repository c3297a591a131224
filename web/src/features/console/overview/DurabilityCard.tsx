import { useState } from 'react';
import { Button as AriaButton } from 'react-aria-components';
import type { AdminSchemas } from '../../../api';
import { formatBytes, formatDuration, formatNumber } from '../../../lib/format';
import { Badge, Dialog, Notice, ProgressBar } from '../../../ui';
import { Facts, Loaded, Section, ServerMessage, Table, useAdminQuery } from '../shared';
import { ElevenNines } from './ElevenNines';
import { Figure } from './Figure';
import { floored, nines } from './nines';

type Report = AdminSchemas['DurabilityReport'];

/** The bar is full at S3's eleven nines. */
const NINES_GOAL = 11;

/** The route searches for steps to eleven nines, which is too costly to repeat every few seconds. */
const REFRESH_MS = 30_000;

const yearly = (rate: number) => `${formatNumber(rate * 100)}% a year`;
const hours = (value: number) => formatDuration(value * 3600);

function inputs(report: Report): [source: string, label: string, value: string][] {
  const rows: ReturnType<typeof inputs> = [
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
  if (report.backup) rows.push(['backup_nines', "The backup's target", nines(report.backup.target_nines)]);
  return rows;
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
      {report.backup?.not_counted && (
        <Notice tone="warning">The backup does not count, because {report.backup.not_counted}.</Notice>
      )}
      <Facts
        facts={[
          ['With the backup', report.nines_with_backup != null && nines(report.nines_with_backup)],
          [report.backup ? 'Without the backup' : 'Now', nines(report.nines)],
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
  const query = useAdminQuery('/v1/durability', {}, { refreshMs: REFRESH_MS });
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
            <Figure value={floored(report.nines_with_backup ?? report.nines)}>nines a year, estimated</Figure>
            <ProgressBar
              label="Durability, out of eleven nines"
              value={(report.nines_with_backup ?? report.nines) / NINES_GOAL}
              danger={report.damage.length > 0}
            />
            <Facts
              facts={[
                [`Shards, ${report.shards - report.spare}+${report.spare}`, nines(report.object_nines)],
                ['Metadata', nines(report.metadata_nines)],
                [
                  'With the backup',
                  report.backup &&
                    (report.nines_with_backup == null ? 'Not counted' : nines(report.nines_with_backup)),
                ],
                [
                  'Eleven nines',
                  report.eleven_nines && (
                    <ElevenNines search={report.eleven_nines} isDamaged={report.damage.length > 0} />
                  ),
                ],
              ]}
            />
            {report.site_loss && <p className="muted small">Lost with the site: {report.site_loss.text}.</p>}
            {isOpen && <InputsDialog report={report} onClose={() => setOpen(false)} />}
          </div>
        )}
      </Loaded>
    </Section>
  );
}
