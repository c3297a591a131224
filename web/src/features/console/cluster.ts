// The admin API's descriptions of a cluster.
import type { AdminSchemas } from '../../api';
import { useAdminQuery } from './shared';

/** For what changes while an operator watches. */
export const LIVE = { refreshMs: 2500 };

export type Reason = AdminSchemas['Reason'];
export type Health = AdminSchemas['Health'];
export type Groups = AdminSchemas['Groups'];
export type Device = AdminSchemas['Device'];
export type Host = AdminSchemas['Node'];
export type Job = AdminSchemas['JobStatus'];
export type Pool = AdminSchemas['Pool'];
export type PoolChange = AdminSchemas['PoolProgress'];
export type ClusterStatus = AdminSchemas['Status'];

export const useStatus = () => useAdminQuery('/v1/status', {}, LIVE);
export const usePools = () => useAdminQuery('/v1/pools', {}, { refreshMs: 5000 });
