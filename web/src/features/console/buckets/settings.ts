// A bucket's settings, which are S3's XML documents.
import { queryClient, unwrap } from '../../../api';
import { admin, adminQuery, useAdminQuery } from '../shared';
import type { Bucket } from './bucket';

export type SettingName =
  | 'encryption'
  | 'lifecycle'
  | 'notification'
  | 'object-lock'
  | 'policy'
  | 'publicAccessBlock'
  | 'replication'
  | 'versioning';

const ROUTE = '/v1/buckets/{bucket}/settings/{setting}';

const paramsOf = (bucket: Bucket, setting: SettingName) => ({ path: { bucket: bucket.name, setting } });

export const useSetting = (bucket: Bucket, name: SettingName) => useAdminQuery(ROUTE, paramsOf(bucket, name));

export const readSetting = (bucket: Bucket, name: SettingName) =>
  unwrap(admin.GET(ROUTE, { params: paramsOf(bucket, name) }));

/** Null removes the setting. */
export async function saveSetting(bucket: Bucket, name: SettingName, document: string | null): Promise<void> {
  const params = paramsOf(bucket, name);
  const stored = await unwrap(admin.PUT(ROUTE, { params, body: { document } }));
  queryClient.setQueryData(adminQuery(ROUTE, params).queryKey, stored);
}
