import { queryOptions } from '@tanstack/react-query';
import type { Entry, Schemas, Space } from '../../api';
import { fetchPage } from './listing';

/** The space with the role that the user has in a folder. No restriction binds the owner or a manager. */
export function withAccess(space: Space, access: Schemas['FolderAccess'] | null | undefined): Space {
  if (!access || space.role === 'owner') return space;
  return { ...space, role: access === 'editor' ? 'editor' : 'viewer' };
}

/** Whether the entry is a restricted folder that the user may not change. */
export function isReadOnly({ restricted }: Entry): boolean {
  return restricted === 'viewer' || restricted === 'closed';
}

/** The user's access to a folder whose listing is not at hand. It is null unless a restriction applies. */
export const folderAccessQuery = (space: string, path: string) =>
  queryOptions({
    queryKey: ['folder-access', space, path],
    queryFn: async () => (await fetchPage(space, path, 1)).restricted ?? null,
  });
