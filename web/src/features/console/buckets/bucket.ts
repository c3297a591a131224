import type { AdminSchemas } from '../../../api';

export type Bucket = AdminSchemas['BucketShown'];

export const ROOT_OWNER = 'holdfast';
