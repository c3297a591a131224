// A bucket's settings, which are S3's XML documents.
import { queryClient } from '../../../api';
import { admin, useAdminQuery } from '../shared';
import { bucketPath, type Bucket } from './bucket';

export type SettingName =
  | 'encryption'
  | 'lifecycle'
  | 'notification'
  | 'object-lock'
  | 'policy'
  | 'publicAccessBlock'
  | 'replication'
  | 'versioning';

interface Setting {
  document: string | null;
}

const path = (bucket: Bucket, name: SettingName) => `${bucketPath(bucket.name)}/settings/${name}`;

export const useSetting = (bucket: Bucket, name: SettingName) => useAdminQuery<Setting>(path(bucket, name));

export const readSetting = (bucket: Bucket, name: SettingName) => admin<Setting>('GET', path(bucket, name));

/** Null removes the setting. */
export async function saveSetting(bucket: Bucket, name: SettingName, document: string | null): Promise<void> {
  const stored = await admin<Setting>('PUT', path(bucket, name), { document });
  queryClient.setQueryData(['admin', path(bucket, name)], stored);
}
