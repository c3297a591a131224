// The backup's status in words, for its page and for the overview.
import type { AdminSchemas } from '../../../api';
import { formatDateTime, formatDuration } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { Status, type Tone } from '../shared';

export type Backup = AdminSchemas['BackupStatus'];
export type Verification = AdminSchemas['BackupVerification'];

export const STATES: Record<Backup['state'], { label: string; tone: Tone; meaning: string }> = {
  off: {
    label: t('Off'),
    tone: 'neutral',
    meaning: t(
      'The cluster has no backup. A fire, a theft or ransomware that reaches all of its hosts destroys its files, users and settings.',
    ),
  },
  seeding: {
    label: t('Seeding'),
    tone: 'warning',
    meaning: t('Existing data is being uploaded. The recovery point does not advance until that is done.'),
  },
  following: { label: t('On'), tone: 'accent', meaning: t('Changes are uploaded as they are made.') },
  read_only: {
    label: t('Read-only'),
    tone: 'warning',
    meaning: t('This cluster is a restored copy that only reads the backup. Its changes are not backed up.'),
  },
  stopped: {
    label: t('Stopped'),
    tone: 'danger',
    meaning: t(
      'The keys were replaced, so nothing is backed up to this target any more. Turn the backup on with an empty target.',
    ),
  },
  diverged: {
    label: t('Stopped'),
    tone: 'danger',
    meaning: t(
      'The backup has changes that this site lacks, because the site was reverted or cloned. Nothing is backed up. Restore what you need, then turn the backup off and on again.',
    ),
  },
  superseded: {
    label: t('Superseded'),
    tone: 'danger',
    meaning: t(
      'Another site was restored from this backup and has taken it over. This site is read-only: send clients to the other one.',
    ),
  },
};

export const UNCHANGED_LIMITS: AdminSchemas['BackupLimitsChange'] = {
  retention_s: null,
  bytes_per_s: null,
  drill_every_s: null,
  now: false,
};

/** Whether the cluster writes to the target. */
export const ships = ({ state }: Backup) => state === 'seeding' || state === 'following';

/** Measured by the server's clock, because the browser's may differ. */
export const ago = ({ now_ms }: Backup, ms: number) =>
  t('{duration} ago', { duration: formatDuration(Math.max(0, now_ms - ms) / 1000) });

export const when = (backup: Backup, ms: number) => `${formatDateTime(ms)} (${ago(backup, ms)})`;

/** `phrase` is the label for use inside a sentence. */
export function verdict({ ok, history_damaged, first_fault }: Verification): {
  label: string;
  phrase: string;
  tone: Tone;
} {
  if (!ok) return { label: t('Found damage'), phrase: t('found damage'), tone: 'danger' };
  if (history_damaged > 0)
    return { label: t('Earlier times are damaged'), phrase: t('earlier times are damaged'), tone: 'warning' };
  // One of two copies was damaged, and was repaired from the other.
  if (first_fault)
    return { label: t('Passed after a repair'), phrase: t('passed after a repair'), tone: 'accent' };
  return { label: t('Passed'), phrase: t('passed'), tone: 'accent' };
}

export function BackupState({ backup }: { backup: Backup }) {
  if (ships(backup) && backup.problem?.lasting) return <Status tone="danger">{t('Failing')}</Status>;
  if (backup.recovery_point_incomplete) return <Status tone="danger">{t('Incomplete')}</Status>;
  const { tone, label } = STATES[backup.state];
  return <Status tone={tone}>{label}</Status>;
}
