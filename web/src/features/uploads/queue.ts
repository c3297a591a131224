// The app's upload queue. It keeps running while the user navigates.
import { QueryObserver } from '@tanstack/react-query';
import { queryClient, sessionQuery, spaceChanged } from '../../api';
import { UploadQueue } from './scheduler';
import { abandon, transfer } from './transfer';

export const uploadQueue = new UploadQueue({
  transfer,
  abandon,
  onDone: (item) => spaceChanged({ id: item.space }),
});

const session = new QueryObserver(queryClient, { ...sessionQuery, enabled: false });
session.subscribe(({ data }) => uploadQueue.setUser(data?.user?.name));
uploadQueue.setUser(session.getCurrentResult().data?.user?.name);
