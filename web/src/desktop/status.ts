import type { Folder } from './api';

export type Status = Folder['state'];

const MOST_URGENT_FIRST = ['stopped', 'problems', 'offline', 'syncing', 'paused', 'synced'] as const;

/** A folder counts as synced only if nothing at all is left to do. */
export function folderStatus(folder: Folder): Status {
  if (folder.question && folder.state === 'stopped') return 'problems';
  if (folder.state !== 'synced' && folder.state !== 'syncing') return folder.state;
  if (folder.fix || folder.problems.length > 0 || countDecisions([folder]) > 0) return 'problems';
  return folder.files_left > 0 ? 'syncing' : folder.state;
}

/** Undefined without folders. */
export function overallStatus(folders: Folder[]): Status | undefined {
  return MOST_URGENT_FIRST.find((status) => folders.some((folder) => folderStatus(folder) === status));
}

/** The conflicts and questions that wait for the user. */
export function countDecisions(folders: Folder[]): number {
  return folders.reduce((sum, { conflicts, question }) => sum + conflicts.length + (question ? 1 : 0), 0);
}
