import { DatabaseBackup, Play, ScanSearch } from 'lucide-react';
import { useState } from 'react';
import type { AdminSchemas } from '../../../api';
import { formatBytes, formatCount, formatDateTime, formatDuration, formatNumber } from '../../../lib/format';
import { CopyField, displayName, EmptyState, Notice, Page, ProgressBar } from '../../../ui';
import { LIVE } from '../cluster';
import { DialogButton, Facts, Loaded, Section, ServerMessage, Status, useAdminQuery } from '../shared';
import { ago, BackupState, ships, STATES, verdict, type Backup } from './backup';
import { DisableDialog, EnableDialog, LimitsDialog, ResumeDialog, VerifyDialog } from './dialogs';

type Enabled = AdminSchemas['BackupEnabled'];

const when = (backup: Backup, ms: number) => `${formatDateTime(ms)} (${ago(backup, ms)})`;

function NoBackup({ backup, onEnabled }: { backup: Backup; onEnabled: (answer: Enabled) => void }) {
  const turnOn = (
    <DialogButton
      variant="primary"
      dialog={(onClose) => <EnableDialog backup={backup} onEnabled={onEnabled} onClose={onClose} />}
    >
      Turn on
    </DialogButton>
  );
  return (
    <EmptyState icon={DatabaseBackup} tone="warning" title="No backup" actions={turnOn}>
      {STATES.off.meaning} A backup keeps an encrypted copy in an S3 store or a directory at another site.
    </EmptyState>
  );
}

function Problems({ backup }: { backup: Backup }) {
  const { problem, prune_problem, lost_packs } = backup;
  return (
    <>
      {backup.recovery_point_incomplete && (
        <Notice tone="danger">
          The recovery point is incomplete until missing or damaged packs are uploaded again. A restore would
          lack their files.
        </Notice>
      )}
      {problem && (
        <Notice tone={problem.lasting ? 'danger' : 'warning'}>
          <ServerMessage>{problem.text}</ServerMessage>
        </Notice>
      )}
      {prune_problem && (
        <Notice tone="warning">
          Expired objects cannot be deleted, so the target grows.{' '}
          <ServerMessage>{prune_problem}</ServerMessage>
        </Notice>
      )}
      {lost_packs > 0 && (
        <Notice tone="warning">
          The backup lacks {formatCount(lost_packs, 'pack')} that the disks cannot supply either. The Jobs
          page lists the damaged objects.
        </Notice>
      )}
    </>
  );
}

function PausedJobs() {
  return (
    <Section
      title="Paused jobs"
      description="Lifecycle rules, events and replication are paused since the restore."
      actions={
        <DialogButton icon={Play} dialog={(onClose) => <ResumeDialog onClose={onClose} />}>
          Resume jobs
        </DialogButton>
      }
    />
  );
}

function Refill({ refill: { groups, groups_left } }: { refill: AdminSchemas['RefillProgress'] }) {
  return (
    <Section
      title="Refill"
      description="The disks are being refilled after a restore. Keep the target reachable, because reads use it meanwhile."
    >
      <ProgressBar label="Refill progress" value={1 - groups_left / Math.max(1, groups)} />
      <Facts
        facts={[['Left', `${formatNumber(groups_left)} of ${formatCount(groups, 'placement group')}`]]}
      />
    </Section>
  );
}

function StateCard({ backup }: { backup: Backup }) {
  const { target, recovery_point_ms: point, earliest_ms: earliest, queued_packs: packs } = backup;
  return (
    <Section
      title="State"
      description={STATES[backup.state].meaning}
      actions={<BackupState backup={backup} />}
    >
      <Facts
        facts={[
          ['Target', target && displayName(target)],
          ['Recovery point', point == null ? 'None yet' : when(backup, point)],
          ['Earliest restorable time', earliest != null && formatDateTime(earliest)],
          [
            'Waiting for upload',
            packs > 0 ? `${formatBytes(backup.queued_bytes)} in ${formatCount(packs, 'pack')}` : 'No packs',
          ],
          ['Retention', formatDuration(backup.retention_s)],
          ['Bandwidth limit', backup.bytes_per_s > 0 ? `${formatBytes(backup.bytes_per_s)}/s` : 'None'],
        ]}
      />
      <div className="row wrap card-actions">
        <DialogButton dialog={(onClose) => <LimitsDialog backup={backup} onClose={onClose} />}>
          Change limits
        </DialogButton>
        <DialogButton dialog={(onClose) => <DisableDialog backup={backup} onClose={onClose} />}>
          Turn off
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
      title="Last verification"
      description="The cluster compares the target with its own data once a day."
      actions={
        <>
          {backup.verifying && <Status tone="neutral">Running</Status>}
          {result && <Status tone={result.tone}>{result.label}</Status>}
        </>
      }
    >
      {last ? (
        <Facts
          facts={[
            ['Ended', when(backup, last.ended_ms)],
            ['Packs found', formatNumber(last.packs)],
            ['Packs read', formatNumber(last.packs_read)],
            ['Missing packs', faults(last.packs_missing)],
            ['Damaged packs', faults(last.packs_damaged)],
            ['Damaged metadata objects', faults(last.metadata_damaged)],
            ['Damaged objects of earlier times', faults(last.history_damaged)],
            ['First fault', last.first_fault],
          ]}
        />
      ) : (
        <p className="muted">The backup has not been verified yet.</p>
      )}
      <div className="row card-actions">
        <DialogButton
          icon={ScanSearch}
          isDisabled={!ships(backup)}
          dialog={(onClose) => <VerifyDialog onClose={onClose} />}
        >
          Verify now
        </DialogButton>
      </div>
    </Section>
  );
}

/** The server's advice for a new target. */
function NextSteps({ enabled }: { enabled: Enabled }) {
  return (
    <Section title="Prepare for a restore" description="Do this now. This page is lost with the cluster.">
      <ul className="bullets">
        {enabled.notes.map((note) => (
          <li key={note}>{note}</li>
        ))}
      </ul>
      <CopyField
        label="Restore command"
        rows={2}
        value={enabled.recover_command}
        hint="Keep it with the recovery key. FILE is the path of that key."
      />
    </Section>
  );
}

export function BackupPage() {
  const query = useAdminQuery('/v1/backup', {}, LIVE);
  const [enabled, setEnabled] = useState<Enabled>();
  return (
    <Page title="Backup">
      <Loaded query={query} rows={6}>
        {(backup) => (
          <>
            <Problems backup={backup} />
            {backup.jobs_paused && backup.state !== 'read_only' && backup.state !== 'superseded' && (
              <PausedJobs />
            )}
            {backup.refill && <Refill refill={backup.refill} />}
            {backup.state === 'off' ? (
              <NoBackup backup={backup} onEnabled={setEnabled} />
            ) : (
              <>
                {enabled && enabled.status.target === backup.target && <NextSteps enabled={enabled} />}
                <div className="card-pairs">
                  <StateCard backup={backup} />
                  <VerificationCard backup={backup} />
                </div>
                <p className="muted small">
                  A restore with <code className="inline-code">holdfast recover --from-backup</code> brings
                  back every change that was acknowledged before the recovery point. It needs the recovery key
                  and access to the target, so keep both off site.
                </p>
              </>
            )}
          </>
        )}
      </Loaded>
    </Page>
  );
}
