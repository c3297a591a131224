import { formatDuration } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { Notice } from '../../../ui';
import { Facts, Section, ServerMessage, Status } from '../shared';
import { when, type Backup } from './backup';

export function DrillCard({ backup }: { backup: Backup }) {
  const { drill, drill_every_s: interval } = backup;
  return (
    <Section
      title={t('Last drill')}
      description={t('A drill reads and replays all metadata in the backup, as a restore does.')}
      actions={
        drill && (
          <Status tone={drill.fault ? 'danger' : 'accent'}>{drill.fault ? t('Failed') : t('Passed')}</Status>
        )
      }
    >
      {drill?.fault && (
        <Notice tone="danger">
          <ServerMessage>{drill.fault}</ServerMessage>
        </Notice>
      )}
      <Facts
        facts={[
          [t('Ended'), drill ? when(backup, drill.ended_ms) : t('None yet')],
          [t('Time between drills'), interval ? formatDuration(interval) : t('Off')],
        ]}
      />
    </Section>
  );
}
