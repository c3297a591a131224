import { api, canWrite, queryClient, unwrap, useUser, type Entry } from '../../api';
import { formatTime } from '../../lib/format';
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
  const title = `${describe([entry])} is locked`;
  const explanation = (
    <p>
      {isOwn ? 'You have' : `${holder} has`} it open in a program, so it cannot be replaced, renamed, moved or
      deleted here. The lock ends when the program closes it, or at {formatTime(entry.lock.until_ms)} unless
      the program renews it.
    </p>
  );
  if (!canWrite(space) || !(isOwn || space.role === 'owner')) {
    return (
      <Dialog title={title} onClose={onClose}>
        {explanation}
        {canWrite(space) && <Notice>Only {holder} or the owner of the space can break the lock.</Notice>}
      </Dialog>
    );
  }
  async function breakLock() {
    const query = { space: space.id, path: joinPath(path, entry.name) };
    await unwrap(api.DELETE('/api/v1/locks', { params: { query } }));
    await queryClient.invalidateQueries({ queryKey: listingQuery(space.id, path).queryKey });
    toast(`Unlocked ${describe([entry])}`);
  }
  return (
    <FormDialog title={title} submitLabel="Break lock" danger onSubmit={breakLock} onClose={onClose}>
      {explanation}
      <Notice tone="warning">
        If you break the lock, that program may fail to save, or may save over newer changes.
      </Notice>
    </FormDialog>
  );
}
