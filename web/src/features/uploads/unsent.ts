// What signing out means for the files that the server does not have yet.
import { queryClient, sessionQuery } from '../../api';
import { isFinished } from './item';
import { restoreUploads, uploadQueue } from './queue';
import { forgetAllUploads } from './resume';
import { store } from './stored-transfer';
import { abandon } from './transfer';

export async function countUnsent(): Promise<number> {
  const stored = await restoreUploads();
  const { items } = uploadQueue.getSnapshot();
  return stored.length + items.filter((item) => item.key === undefined && !isFinished(item)).length;
}

/** Deletes the user's unsent files once `endSession` has succeeded. They may be the only copies, so a failure keeps them. */
export async function discardUnsentAfter(endSession: () => Promise<unknown>) {
  const user = queryClient.getQueryData(sessionQuery.queryKey)?.user?.name ?? '';
  const wasStopped = uploadQueue.getSnapshot().stop !== undefined;
  uploadQueue.pause();
  try {
    // Only a signed-in user can free the pieces on the server.
    await Promise.all(uploadQueue.getSnapshot().items.map(abandon));
    await endSession();
  } catch (error) {
    if (!wasStopped) uploadQueue.resume();
    throw error;
  }
  uploadQueue.clear();
  forgetAllUploads();
  // Blocked storage holds nothing.
  await store.removeUser(user).catch(() => undefined);
}
