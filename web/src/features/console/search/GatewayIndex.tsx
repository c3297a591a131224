import type { AdminSchemas } from '../../../api';
import { asSentence, formatBytes, formatDateTime, formatNumber } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { Notice } from '../../../ui';
import { Facts, Section, ServerMessage, Status, Table, type Column, type Tone } from '../shared';

type Gateway = AdminSchemas['GatewayIndexShown'];

interface State {
  tone: Tone;
  label: string;
  /** Why the gateway has no figures. */
  inactive?: string;
}

const STATES: Record<string, State> = {
  off: {
    tone: 'neutral',
    label: t('Off'),
    inactive: t('The index is turned off in this gateway’s configuration. Only names are searched.'),
  },
  waiting_for_upgrade: {
    tone: 'warning',
    label: t('Waiting for the upgrade'),
    inactive: t('Indexing starts when the cluster’s upgrade is complete. Only names are searched.'),
  },
  standby: { tone: 'neutral', label: t('Standby'), inactive: t('Another gateway writes the shared index.') },
  building: { tone: 'neutral', label: t('Indexing') },
  up_to_date: { tone: 'accent', label: t('Up to date') },
  failing: { tone: 'danger', label: t('Failing') },
};

const ENGINES: Record<string, string> = { tantivy: t('Built-in index'), opensearch: 'OpenSearch' };

/** By the program's name. The server's own texts are English. */
const PURPOSES: Record<string, string> = {
  Poppler: t('Search in PDF files, and thumbnails of PDF and Office files'),
  LibreOffice: t('Previews of Office files, and search in older Office formats'),
  FFmpeg: t('Thumbnails of videos'),
  libheif: t('Previews of HEIC and AVIF photos'),
  librsvg: t('Thumbnails of SVG drawings'),
  Tesseract: t('Search in scans and photos of text'),
};

const PROGRAM_COLUMNS: Column<AdminSchemas['MissingProgramShown']>[] = [
  { title: t('Missing program'), cell: ({ name }) => name },
  { title: t('Needed for'), cell: ({ name, purpose }) => PURPOSES[name] ?? asSentence(purpose) },
  { title: t('Debian package'), cell: (program) => <code>{program.debian_package}</code> },
];

/** The server's `up_to_date` means only that the first pass has ended. */
function stateOf(gateway: Gateway): State {
  const waiting = gateway.waiting_changes + gateway.waiting_texts + gateway.waiting_scans;
  const name = gateway.state === 'up_to_date' && waiting > 0 ? 'building' : gateway.state;
  return STATES[name] ?? { tone: 'neutral', label: name };
}

export function GatewayIndex({ gateway }: { gateway: Gateway }) {
  const { tone, label, inactive } = stateOf(gateway);
  return (
    <Section
      title={gateway.host}
      description={ENGINES[gateway.engine]}
      actions={<Status tone={tone}>{label}</Status>}
    >
      {gateway.error && (
        <Notice tone={gateway.state === 'failing' ? 'danger' : 'warning'}>
          <ServerMessage>{gateway.error}</ServerMessage>
        </Notice>
      )}
      {gateway.sandbox_problem && (
        <Notice tone="warning">
          {t('The sandbox for reading files does not work on this host, which limits search and previews.')}{' '}
          <ServerMessage>{gateway.sandbox_problem}</ServerMessage>
        </Notice>
      )}
      {inactive ? (
        <p className="muted">{inactive}</p>
      ) : (
        <div className="card-pairs">
          <Facts
            facts={[
              [t('Files'), formatNumber(gateway.files)],
              [t('Files with text'), formatNumber(gateway.files_with_text)],
              [t('Files that could not be read'), formatNumber(gateway.unreadable_count)],
              [t('Index size'), formatBytes(gateway.index_bytes)],
            ]}
          />
          <Facts
            facts={[
              [t('Changes to index'), formatNumber(gateway.waiting_changes)],
              [t('Files to read'), formatNumber(gateway.waiting_texts)],
              [t('Scans to read'), formatNumber(gateway.waiting_scans)],
              [t('Last change'), formatDateTime(gateway.updated_ms)],
            ]}
          />
        </div>
      )}
      {gateway.missing_programs.length > 0 && (
        <Table
          label={t('Missing programs on {host}', { host: gateway.host })}
          columns={PROGRAM_COLUMNS}
          rows={gateway.missing_programs}
          rowKey={({ name }) => name}
          empty=""
        />
      )}
    </Section>
  );
}
