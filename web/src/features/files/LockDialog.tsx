import { api, canWrite, queryClient, unwrap, useUser, type Entry } from '../../api';
import { formatTime } from '../../lib/format';
import { t } from '../../lib/i18n';
import { joinPath } from '../../lib/paths';
import { Dialog, displayName, FormDialog, Notice, toast } from '../../ui';
import { listingQuery } from './listing';
import { describe, type Place } from './operations';

/** Says who holds a lock, and lets that user or the space's owner break it. */
export function LockDialog({ place, entry, onClose }: { place: Place; entry: Entry; onClose: () => void }) {
  const { space, path } = place;
  const user = useUser();
  if (!entry.lock) return null;
  const isOwn = entry.lock.user === user?.name;
  const holder = displayName(entry.lock.user);
  const title = t('{item} is locked', { item: describe([entry]) });
  const time = formatTime(entry.lock.until_ms);
  const explanation = (
    <p>
      {isOwn
        ? t(
            'You have it open in a program, so it cannot be replaced, renamed, moved or deleted here. The lock ends when the program closes it, or at {time} unless the program renews it.',
            { time },
          )
        : t(
            '{holder} has it open in a program, so it cannot be replaced, renamed, moved or deleted here. The lock ends when the program closes it, or at {time} unless the program renews it.',
            { holder, time },
          )}
    </p>
  );
  if (!canWrite(space) || !(isOwn || space.role === 'owner')) {
    return (
      <Dialog title={title} onClose={onClose}>
        {explanation}
        {canWrite(space) && (
          <Notice>
            {t('Only {holder}, or the owner or a manager of the space, can break the lock.', { holder })}
          </Notice>
        )}
      </Dialog>
    );
  }
  async function breakLock() {
    const query = { space: space.id, path: joinPath(path, entry.name) };
    await unwrap(api.DELETE('/api/v1/locks', { params: { query } }));
    await queryClient.invalidateQueries({ queryKey: listingQuery(space.id, path).queryKey });
    toast(t('Unlocked {item}', { item: describe([entry]) }));
  }
  return (
    <FormDialog title={title} submitLabel={t('Break lock')} danger onSubmit={breakLock} onClose={onClose}>
      {explanation}
      <Notice tone="warning">
        {t('If you break the lock, that program may fail to save, or may save over newer changes.')}
      </Notice>
    </FormDialog>
  );
}
