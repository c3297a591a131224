import { segment } from '../shared';

export interface Bucket {
  name: string;
  /** A user, "group:NAME", or `ROOT_OWNER`. */
  owner: string;
  created_ms: number;
  objects: number;
  size: number;
  owner_quota: number | null;
  versioning: 'off' | 'enabled' | 'suspended';
  object_lock: boolean;
  encrypted: boolean;
  public: boolean;
  lifecycle_rules: number;
  replication_rules: number;
  events: boolean;
}

export const ROOT_OWNER = 'holdfast';

export const bucketPath = (name: string) => `/v1/buckets/${segment(name)}`;
