import { ArchiveRestore, DatabaseBackup, Play, ScanSearch } from 'lucide-react';
import { useState } from 'react';
import type { AdminSchemas } from '../../../api';
import { formatBytes, formatDateTime, formatDuration, formatNumber } from '../../../lib/format';
import { rich, t } from '../../../lib/i18n';
import { CopyField, displayName, EmptyState, Notice, Page, ProgressBar } from '../../../ui';
import { LIVE } from '../cluster';
import {
  DialogButton,
  Facts,
  Loaded,
  Section,
  ServerMessage,
  Status,
  useAdminQuery,
  useCanChange,
} from '../shared';
import { BackupState, ships, STATES, verdict, when, type Backup } from './backup';
import { BrowseDialog } from './BrowseDialog';
import { DisableDialog, EnableDialog, LimitsDialog, ResumeDialog, VerifyDialog } from './dialogs';
import { DrillCard } from './DrillCard';
import { LostHistory, RetentionHold } from './History';
import { Restores } from './Restores';
import './backup.css';

type Enabled = AdminSchemas['BackupEnabled'];

function NoBackup({ backup, onEnabled }: { backup: Backup; onEnabled: (answer: Enabled) => void }) {
  const turnOn = (
    <DialogButton
      variant="primary"
      dialog={(onClose) => <EnableDialog backup={backup} onEnabled={onEnabled} onClose={onClose} />}
    >
      {t('Turn on')}
    </DialogButton>
  );
  return (
    <EmptyState icon={DatabaseBackup} tone="warning" title={t('No backup')} actions={turnOn}>
      {STATES[backup.state].meaning}{' '}
      {t('A backup keeps an encrypted copy in an S3 store or a directory at another site.')}
    </EmptyState>
  );
}

function Problems({ backup }: { backup: Backup }) {
  const { problem, prune_problem, lost_packs } = backup;
  return (
    <>
      {backup.recovery_point_incomplete && (
        <Notice tone="danger">
          {t(
            'The recovery point is incomplete until missing or damaged packs are uploaded again. A restore would lack their files.',
          )}
        </Notice>
      )}
      {problem && (
        <Notice tone={problem.lasting ? 'danger' : 'warning'}>
          <ServerMessage>{problem.text}</ServerMessage>
        </Notice>
      )}
      {prune_problem && (
        <Notice tone="warning">
          {t('Expired objects cannot be deleted, so the target grows.')}{' '}
          <ServerMessage>{prune_problem}</ServerMessage>
        </Notice>
      )}
      {lost_packs > 0 && (
        <Notice tone="warning">
          {t(
            'The backup lacks {count, plural, one {# pack} other {# packs}} that the disks cannot supply either. The Jobs page lists the damaged objects.',
            { count: lost_packs },
          )}
        </Notice>
      )}
    </>
  );
}

function PausedJobs() {
  return (
    <Section
      title={t('Paused jobs')}
      description={t('Lifecycle rules, events, replication and mail are paused since the restore.')}
      actions={
        <DialogButton icon={Play} dialog={(onClose) => <ResumeDialog onClose={onClose} />}>
          {t('Resume jobs')}
        </DialogButton>
      }
    />
  );
}

function Refill({ refill: { groups, groups_left } }: { refill: AdminSchemas['RefillProgress'] }) {
  return (
    <Section
      title={t('Refill')}
      description={t(
        'The disks are being refilled after a restore. Keep the target reachable, because reads use it meanwhile.',
      )}
    >
      <ProgressBar label={t('Refill progress')} value={1 - groups_left / Math.max(1, groups)} />
      <Facts
        facts={[
          [
            t('Left'),
            t('{left, number} of {count, plural, one {# placement group} other {# placement groups}}', {
              left: groups_left,
              count: groups,
            }),
          ],
        ]}
      />
    </Section>
  );
}

function StateCard({ backup }: { backup: Backup }) {
  const { target, recovery_point_ms: point, earliest_ms: earliest, queued_packs: packs } = backup;
  return (
    <Section
      title={t('State')}
      description={STATES[backup.state].meaning}
      actions={<BackupState backup={backup} />}
    >
      <Facts
        facts={[
          [t('Target'), target && displayName(target)],
          [t('Recovery point'), point == null ? t('None yet') : when(backup, point)],
          [t('Changes stopped for a hand-over'), backup.hand_over && when(backup, backup.hand_over.since_ms)],
          ...(backup.standbys ?? []).map((standby): [string, string] => [
            t('Standby {name}', { name: displayName(standby.name) }),
            standby.problem ?? t('At most {lag} behind', { lag: formatDuration(standby.lag_s) }),
          ]),
          [t('Earliest restorable time'), earliest != null && formatDateTime(earliest)],
          [
            t('Waiting for upload'),
            packs > 0
              ? t('{size} in {count, plural, one {# pack} other {# packs}}', {
                  size: formatBytes(backup.queued_bytes),
                  count: packs,
                })
              : t('No packs'),
          ],
          [t('Retention'), formatDuration(backup.retention_s)],
          [t('Bandwidth limit'), backup.bytes_per_s > 0 ? `${formatBytes(backup.bytes_per_s)}/s` : t('None')],
        ]}
      />
      <div className="row wrap card-actions">
        <DialogButton dialog={(onClose) => <LimitsDialog backup={backup} onClose={onClose} />}>
          {t('Change limits')}
        </DialogButton>
        <DialogButton dialog={(onClose) => <DisableDialog backup={backup} onClose={onClose} />}>
          {t('Turn off')}
        </DialogButton>
      </div>
    </Section>
  );
}

function VerificationCard({ backup }: { backup: Backup }) {
  const last = backup.verification;
  const result = last && verdict(last);
  const faults = (count: number) => count > 0 && formatNumber(count);
  return (
    <Section
      title={t('Last verification')}
      description={t('The cluster compares the target with its own data once a day.')}
      actions={
        <>
          {backup.verifying && <Status tone="neutral">{t('Running')}</Status>}
          {result && <Status tone={result.tone}>{result.label}</Status>}
        </>
      }
    >
      {last ? (
        <Facts
          facts={[
            [t('Ended'), when(backup, last.ended_ms)],
            [t('Packs found'), formatNumber(last.packs)],
            [t('Packs read'), formatNumber(last.packs_read)],
            [t('Missing packs'), faults(last.packs_missing)],
            [t('Damaged packs'), faults(last.packs_damaged)],
            [t('Damaged metadata objects'), faults(last.metadata_damaged)],
            [t('Damaged packs and metadata of earlier times'), faults(last.history_damaged)],
            [t('First fault'), last.first_fault],
          ]}
        />
      ) : (
        <p className="muted">{t('The backup has not been verified yet.')}</p>
      )}
      <div className="row card-actions">
        <DialogButton
          icon={ScanSearch}
          isDisabled={!ships(backup)}
          dialog={(onClose) => <VerifyDialog onClose={onClose} />}
        >
          {t('Verify now')}
        </DialogButton>
      </div>
    </Section>
  );
}

/** The server's advice for a new target. */
function NextSteps({ enabled }: { enabled: Enabled }) {
  return (
    <Section
      title={t('Prepare for a restore')}
      description={t('Do this now. This page is lost with the cluster.')}
    >
      <ul className="bullets">
        {enabled.notes.map((note) => (
          <li key={note}>{note}</li>
        ))}
      </ul>
      <CopyField
        label={t('Restore command')}
        rows={2}
        value={enabled.recover_command}
        hint={t('Keep it with the recovery key. FILE is the path of that key.')}
      />
    </Section>
  );
}

function RestoreButton({ backup }: { backup: Backup }) {
  if (backup.state === 'off') return null;
  return (
    <DialogButton
      icon={ArchiveRestore}
      dialog={(onClose) => <BrowseDialog backup={backup} onClose={onClose} />}
    >
      {t('Restore files')}
    </DialogButton>
  );
}

export function BackupPage() {
  const query = useAdminQuery('/v1/backup', {}, LIVE);
  const [enabled, setEnabled] = useState<Enabled>();
  const canRestore = useCanChange();
  return (
    <Page title={t('Backup')} actions={canRestore && query.data && <RestoreButton backup={query.data} />}>
      <Loaded query={query} rows={6}>
        {(backup) => (
          <>
            <Problems backup={backup} />
            <LostHistory backup={backup} />
            <RetentionHold backup={backup} />
            {backup.jobs_paused && backup.state !== 'read_only' && backup.state !== 'superseded' && (
              <PausedJobs />
            )}
            {backup.refill && <Refill refill={backup.refill} />}
            {canRestore && <Restores />}
            {backup.state === 'off' || backup.state === 'stopped' ? (
              <NoBackup backup={backup} onEnabled={setEnabled} />
            ) : (
              <>
                {enabled && enabled.status.target === backup.target && <NextSteps enabled={enabled} />}
                <div className="card-pairs">
                  <StateCard backup={backup} />
                  <VerificationCard backup={backup} />
                </div>
                <DrillCard backup={backup} />
                <p className="muted small">
                  {rich(
                    'A restore with <code>holdfast recover --from-backup</code> brings back every change that was acknowledged before the recovery point. It needs the recovery key and access to the target, so keep both off site.',
                    { code: (text) => <code className="inline-code">{text}</code> },
                  )}
                </p>
              </>
            )}
          </>
        )}
      </Loaded>
    </Page>
  );
}
