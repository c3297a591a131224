import { useState } from 'react';
import { Button as AriaButton } from 'react-aria-components';
import type { AdminSchemas } from '../../../api';
import { formatBytes, formatDuration, formatNumber } from '../../../lib/format';
import { t } from '../../../lib/i18n';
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

const yearly = (rate: number) => t('{percent, number}% a year', { percent: rate * 100 });
const hours = (value: number) => formatDuration(value * 3600);

function inputs(report: Report): [source: string, label: string, value: string][] {
  const rows: ReturnType<typeof inputs> = [
    ['profile', t('Erasure profile'), `${report.shards - report.spare}+${report.spare}`],
    ['hosts', t('Storage hosts'), formatNumber(report.hosts)],
    ['groups', t('Placement groups'), formatNumber(report.groups)],
    ['voters', t('Metadata voters'), formatNumber(report.voters)],
    ['live', t('Data on the fullest disk'), formatBytes(report.live_bytes)],
    ['afr', t('Disk failures'), yearly(report.afr)],
    ['host_afr', t('Host failures'), yearly(report.host_afr)],
    ['latent', t('Unreadable shards'), yearly(report.latent)],
    ['detect', t('Time until a rebuild starts'), hours(report.detect_hours)],
    ['rate', t('Rebuild rate'), `${formatBytes(report.rebuild_bytes_per_second)}/s`],
    ['replace', t('Time to replace hardware'), hours(report.replace_hours)],
    ['scrub', t('Scrub period'), hours(report.scrub_hours)],
    ['packs', t('Packs for each object'), formatNumber(report.packs)],
  ];
  if (report.backup) rows.push(['backup_nines', t("The backup's target"), nines(report.backup.target_nines)]);
  return rows;
}

function InputsDialog({ report, onClose }: { report: Report; onClose: () => void }) {
  return (
    <Dialog title={t('Durability estimate')} wide onClose={onClose}>
      <p className="muted">
        {t(
          'The chance that an object survives a year. Three nines are 99.9%. The estimate is only as good as its assumed failure rates.',
        )}
      </p>
      {report.damage.map((text) => (
        <Notice key={text} tone="warning">
          <ServerMessage>{text}</ServerMessage>
        </Notice>
      ))}
      {report.backup?.not_counted && (
        <Notice tone="warning">
          {t('The backup does not count, because {reason}.', { reason: report.backup.not_counted })}
        </Notice>
      )}
      <Facts
        facts={[
          [t('With the backup'), report.nines_with_backup != null && nines(report.nines_with_backup)],
          [report.backup ? t('Without the backup') : t('Now'), nines(report.nines)],
          [t("An object's shards"), nines(report.object_nines)],
          [t('The metadata'), nines(report.metadata_nines)],
          [t('After repairs'), report.damage.length > 0 && nines(report.nines_when_repaired)],
          [t('With full disks'), nines(report.nines_when_full)],
          ...Object.entries(report.other_pools).map(
            ([name, value]) => [t('Shards in {name}', { name }), nines(value)] as const,
          ),
        ]}
      />
      <div>
        <Table
          label={t('Inputs')}
          rows={inputs(report)}
          rowKey={([source]) => source}
          empty={t('No inputs.')}
          columns={[
            { title: t('Input'), cell: ([, label]) => label },
            { title: t('Value'), kind: 'number', cell: ([, , value]) => value },
            {
              title: t('Source'),
              kind: 'number',
              cell: ([source]) => (
                <Badge tone={report.sources[source] === 'assumed' ? 'warning' : 'neutral'}>
                  {t('{source, select, assumed {assumed} measured {measured} other {{source}}}', {
                    source: report.sources[source] ?? '',
                  })}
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

function Estimate({ report }: { report: Report }) {
  const [isOpen, setOpen] = useState(false);
  return (
    <div className="tight">
      <Figure value={floored(report.nines_with_backup ?? report.nines)}>
        {t('nines a year, estimated')}
      </Figure>
      <ProgressBar
        label={t('Durability, out of eleven nines')}
        value={(report.nines_with_backup ?? report.nines) / NINES_GOAL}
        danger={report.damage.length > 0}
      />
      <Facts
        facts={[
          [
            t('Shards, {data}+{parity}', { data: report.shards - report.spare, parity: report.spare }),
            nines(report.object_nines),
          ],
          [t('Metadata'), nines(report.metadata_nines)],
          [
            t('With the backup'),
            report.backup &&
              (report.nines_with_backup == null ? t('Not counted') : nines(report.nines_with_backup)),
          ],
          [
            t('Eleven nines'),
            report.eleven_nines && (
              <ElevenNines search={report.eleven_nines} isDamaged={report.damage.length > 0} />
            ),
          ],
        ]}
      />
      <p>
        <AriaButton className="text-button" onPress={() => setOpen(true)}>
          {t('Show inputs')}
        </AriaButton>
      </p>
      {isOpen && <InputsDialog report={report} onClose={() => setOpen(false)} />}
    </div>
  );
}

function afterDiskFailures({ spare, most_shards_on_a_disk: most }: Report): string {
  const count = Math.floor(spare / Math.max(1, most));
  return count === 0
    ? t('The failure of a single disk can lose files.')
    : t(
        'When all is well, files survive the failure of {count, plural, one {any one disk} other {any # disks at once}}.',
        { count },
      );
}

function afterSiteLoss({ site_loss: loss, backup }: Report): string | undefined {
  if (!loss) return undefined;
  if (loss.loses === 'nothing') return t('Files survive the loss of a whole zone.');
  if (!backup) return t('There is no backup, so a fire or a theft here would destroy all files.');
  if (loss.seconds == null || backup.not_counted)
    return t('The backup is behind or unverified, so a fire or a theft here could destroy files.');
  return t(
    'A fire or a theft here would lose the changes of the last {duration}, if the backup and the recovery key are elsewhere.',
    { duration: formatDuration(loss.seconds) },
  );
}

export function DurabilityCard() {
  const query = useAdminQuery('/v1/durability', {}, { refreshMs: REFRESH_MS });
  return (
    <Section title={t('Durability')}>
      <Loaded query={query} rows={2}>
        {(report) => (
          <div className="tight">
            <p>
              {afterDiskFailures(report)} {report.damage.length > 0 && t('They have less protection now.')}
            </p>
            <p className="muted">{afterSiteLoss(report)}</p>
            <details className="disclosure">
              <summary>{t('Yearly estimate')}</summary>
              <Estimate report={report} />
            </details>
          </div>
        )}
      </Loaded>
    </Section>
  );
}
