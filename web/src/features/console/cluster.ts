// The admin API's descriptions of a cluster, as in server/src/model.rs.
import { useAdminQuery } from './shared';

/** For what changes while an operator watches. */
export const LIVE = { refreshMs: 2500 };

export type Level = 'ok' | 'warning' | 'critical';

export interface Reason {
  code: string;
  level: Level;
  /** Advice about the layout. It does not raise the cluster's level. */
  advisory: boolean;
  message: string;
  action: string;
  host: string | null;
  device: number | null;
}

export interface Health {
  level: Level;
  reasons: Reason[];
}

export type Groups = Record<'clean' | 'moving' | 'degraded' | 'at_risk' | 'unreadable', number>;

export interface Device {
  device: number;
  host: string | null;
  path: string | null;
  /** zone/rack/node */
  place: string;
  duty: 'serving' | 'draining' | 'out' | 'removed';
  up: boolean;
  empty: boolean;
  groups: number;
  leaving: number;
  live: number | null;
  free: number | null;
  /** In percent. */
  scrubbed: number | null;
}

export interface Host {
  host: number;
  name: string;
  roles: string;
  address: string;
  place: string;
  state: 'up' | 'down' | 'revoked';
  version: string | null;
}

export interface Job {
  job: 'rebuild' | 'rebalance' | 'scrub' | 'compaction';
  state: 'idle' | 'running' | 'paused';
  left: string;
  left_bytes: number | null;
  bytes_per_s: number;
  estimate_s: number | null;
}

export interface Pool {
  pool: number;
  class: string;
  devices: number;
  profile: string;
  domain: string;
  groups: number;
  survives: string;
  change: PoolChange | null;
}

export interface PoolChange {
  from: string[];
  groups: number;
  groups_left: number;
  packs_left: number;
  bytes_left: number;
  truncated: boolean;
  waits_for: string | null;
}

export interface ClusterStatus {
  leader: number;
  groups: Groups;
  devices: Device[];
  jobs: Job[];
}

/** The reply to an order. */
export interface Said {
  message: string;
}

export const useStatus = () => useAdminQuery<ClusterStatus>('/v1/status', LIVE);
export const usePools = () => useAdminQuery<Pool[]>('/v1/pools', { refreshMs: 5000 });
