// The backup's status in words, for its page and for the overview.
import type { AdminSchemas } from '../../../api';
import { formatDuration } from '../../../lib/format';
import { Status, type Tone } from '../shared';

export type Backup = AdminSchemas['BackupStatus'];
export type Verification = AdminSchemas['BackupVerification'];

export const STATES: Record<Backup['state'], { label: string; tone: Tone; meaning: string }> = {
  off: {
    label: 'Off',
    tone: 'neutral',
    meaning:
      'The cluster has no backup. A fire, a theft or ransomware that reaches all of its hosts destroys its files, users and settings.',
  },
  seeding: {
    label: 'Seeding',
    tone: 'warning',
    meaning: 'Existing data is being uploaded. The recovery point does not advance until that is done.',
  },
  following: { label: 'On', tone: 'accent', meaning: 'Changes are uploaded as they are made.' },
  read_only: {
    label: 'Read-only',
    tone: 'warning',
    meaning: 'This cluster is a restored copy that only reads the backup. Its changes are not backed up.',
  },
  superseded: {
    label: 'Superseded',
    tone: 'danger',
    meaning:
      'Another site was restored from this backup and has taken it over. This site is read-only: send clients to the other one.',
  },
};

/** Whether the cluster writes to the target. */
export const ships = ({ state }: Backup) => state === 'seeding' || state === 'following';

/** Measured by the server's clock, because the browser's may differ. */
export const ago = ({ now_ms }: Backup, ms: number) =>
  `${formatDuration(Math.max(0, now_ms - ms) / 1000)} ago`;

export function verdict({ ok, history_damaged }: Verification): { label: string; tone: Tone } {
  if (!ok) return { label: 'Found damage', tone: 'danger' };
  if (history_damaged > 0) return { label: 'Earlier times are damaged', tone: 'warning' };
  return { label: 'Passed', tone: 'accent' };
}

export function BackupState({ backup }: { backup: Backup }) {
  if (ships(backup) && backup.problem?.lasting) return <Status tone="danger">Failing</Status>;
  if (backup.recovery_point_incomplete) return <Status tone="danger">Incomplete</Status>;
  const { tone, label } = STATES[backup.state];
  return <Status tone={tone}>{label}</Status>;
}
