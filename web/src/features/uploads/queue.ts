// The app's upload queue. It keeps running while the user navigates, and takes up what the device has stored.
import { QueryObserver, queryOptions, skipToken } from '@tanstack/react-query';
import { queryClient, sessionQuery, spaceChanged } from '../../api';
import { forgetFolders } from './folders';
import { noteUnsaved } from './interrupted';
import { UploadQueue } from './scheduler';
import { moveOlderShare } from './shared-files';
import type { StoredUpload } from './store';
import { abandonStored, store, transferStored } from './stored-transfer';

export const uploadQueue = new UploadQueue({
  transfer: transferStored,
  abandon: abandonStored,
  onDone: (item) => spaceChanged({ id: item.space }),
});

export const isTouchDevice = () => matchMedia('(pointer: coarse)').matches;

// A computer asks before the page closes.
uploadQueue.subscribe(() => noteUnsaved(uploadQueue.getSnapshot().unstored > 0 && isTouchDevice()));

/** Files from the share sheet that have no folder yet. `restoreUploads` fills it. */
export const sharedFilesQuery = (user: string | undefined) =>
  queryOptions<StoredUpload[]>({
    queryKey: ['shared-files', user],
    queryFn: skipToken,
    gcTime: Infinity,
    structuralSharing: false,
  });

let user: string | undefined;

/** Queues the user's stored files that this tab does not list yet. Returns all stored ones. */
export async function restoreUploads(): Promise<StoredUpload[]> {
  const owner = user;
  if (owner === undefined) return [];
  // Blocked storage holds nothing, and is reported when the user adds a file.
  const stored = await store.list(owner).catch(() => []);
  if (owner !== user) return [];
  const shared = stored.filter(({ space }) => space === undefined);
  queryClient.setQueryData(sharedFilesQuery(owner).queryKey, shared);

  const listed = new Set(uploadQueue.getSnapshot().items.map(({ key }) => key));
  const missing = stored.flatMap(({ space, ...upload }) =>
    space === undefined || listed.has(upload.key) ? [] : [{ ...upload, space }],
  );
  if (missing.length > 0) {
    forgetFolders();
    uploadQueue.addItems(missing, 'queued');
  }
  return stored;
}

function followUser(name: string | undefined) {
  const hasChanged = name !== user;
  user = name;
  uploadQueue.setUser(name);
  if (!hasChanged || name === undefined) return;
  void Promise.allSettled([moveOlderShare(store), store.claim(name)]).then(restoreUploads);
}

const session = new QueryObserver(queryClient, { ...sessionQuery, enabled: false });
session.subscribe(({ data }) => followUser(data?.user?.name));
followUser(session.getCurrentResult().data?.user?.name);

// Another tab may have stored files and been closed since.
document.addEventListener('visibilitychange', () => {
  if (!document.hidden) void restoreUploads();
});
