// The admin API's descriptions of a cluster.
import type { AdminSchemas } from '../../api';
import { useAdminQuery } from './shared';

/** For what changes while an operator watches. */
export const LIVE = { refreshMs: 2500 };

export type Reason = AdminSchemas['Reason'];
export type Fault = AdminSchemas['Fault'];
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
export const useCapacity = () => useAdminQuery('/v1/capacity', {}, { refreshMs: 15_000 });

/** The cluster's fill, from 0 to 1. A member of an older release sends only the sizes. */
export function clusterFill(outlook: { fill?: number; usable_total: number; usable_free: number }): number {
  return outlook.fill ?? (outlook.usable_total - outlook.usable_free) / Math.max(1, outlook.usable_total);
}
