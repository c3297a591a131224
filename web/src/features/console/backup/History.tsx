// Warnings about earlier times that are lost, or are about to be deleted.
import { formatDateTime, formatDuration } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { Notice } from '../../../ui';
import { admin, ChangeButton, ServerMessage, useAdminChange } from '../shared';
import { ships, UNCHANGED_LIMITS, type Backup } from './backup';

export function LostHistory({ backup }: { backup: Backup }) {
  const acknowledge = useAdminChange(() => admin.POST('/v1/backup/acknowledge'), t('Warning acknowledged'));
  if (!backup.history_lost) return null;
  return (
    <Notice tone="warning">
      <div className="section-header">
        <div className="section-title">
          <p>
            {t('Some earlier times cannot be restored.')} <ServerMessage>{backup.history_lost}</ServerMessage>
          </p>
          <p>{t('If you need them, recover the objects from the versions or snapshots of the target.')}</p>
        </div>
        <ChangeButton
          isDisabled={!ships(backup)}
          isPending={acknowledge.isPending}
          onPress={() => acknowledge.mutate()}
        >
          {t('Acknowledge')}
        </ChangeButton>
      </div>
    </Notice>
  );
}

export function RetentionHold({ backup }: { backup: Backup }) {
  const { retention_hold: hold, earliest_ms: earliest } = backup;
  const keep = useAdminChange(
    (retention_s: number) => admin.PATCH('/v1/backup', { body: { ...UNCHANGED_LIMITS, retention_s } }),
    t('Limits saved'),
  );
  if (!hold) return null;
  const deletionMs = backup.now_ms + hold.ends_in_s * 1000;
  const cutoffMs = deletionMs - backup.retention_s * 1000;
  return (
    <Notice tone="warning">
      <div className="section-header">
        <p className="section-title">
          {t('The retention was shortened. All times older than {retention} will be deleted on {time}.', {
            retention: formatDuration(backup.retention_s),
            time: formatDateTime(deletionMs),
          })}{' '}
          {earliest != null &&
            earliest < cutoffMs &&
            t('These are the times from {from} to {to}.', {
              from: formatDateTime(earliest),
              to: formatDateTime(cutoffMs),
            })}
        </p>
        <ChangeButton isPending={keep.isPending} onPress={() => keep.mutate(hold.retention_s)}>
          {t('Keep {retention}', { retention: formatDuration(hold.retention_s) })}
        </ChangeButton>
      </div>
    </Notice>
  );
}
