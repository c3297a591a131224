import { expect, test } from 'vitest';
import type { Folder } from './api';
import { overallStatus, type Status } from './status';

const synced: Folder = {
  directory: '/home/ada/Work',
  account: 'ada',
  space: 'work',
  kind: 'synced',
  state: 'synced',
  reason: null,
  fix: null,
  question: null,
  problems: [],
  conflicts: [],
  transfers: [],
  files_left: 0,
  bytes_left: 0,
  cache: null,
};

test.each<[Partial<Folder>, Status]>([
  [{}, 'synced'],
  [{ files_left: 1 }, 'syncing'],
  [{ state: 'paused' }, 'paused'],
  [{ state: 'offline' }, 'offline'],
  [{ state: 'stopped' }, 'stopped'],
  [{ fix: 'retry' }, 'problems'],
  [{ problems: [{ path: 'a', reason: '' }] }, 'problems'],
  [{ conflicts: [{ path: 'a', kind: 'copy' }] }, 'problems'],
  [{ state: 'stopped', question: { kind: 'mass-deletion', summary: '' } }, 'problems'],
])('one folder with %j makes the overall status %s', (change, status) => {
  expect(overallStatus([synced, { ...synced, ...change }])).toBe(status);
});
