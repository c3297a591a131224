import { queryOptions } from '@tanstack/react-query';
import type { MethodResponse } from 'openapi-fetch';
import { api, unwrap } from '../../api';

export const HOUR_MS = 3_600_000;
export const DAY_MS = 24 * HOUR_MS;

export type Timeline = MethodResponse<typeof api, 'get', '/api/v1/changes'>;

/** Whose changes to undo: everyone's, a user's, or those of one of the user's devices. */
export interface AuthorFilter {
  user?: string;
  device?: string;
}

export const changesQuery = (query: { space: string; start_ms: number; slot_ms: number } & AuthorFilter) =>
  queryOptions({
    queryKey: ['rewind', 'changes', query],
    queryFn: () => unwrap(api.GET('/api/v1/changes', { params: { query } })),
    gcTime: 0,
  });
