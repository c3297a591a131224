import { queryOptions, useQuery } from '@tanstack/react-query';
import { useEffect } from 'react';
import { api, queryClient, unwrap, type Entry, type Schemas, type Space } from '../../api';
import { mergeByName } from './order';

const FIRST_PAGE = 1000;
const LATER_PAGE = 5000;
/** No event reports the end of a lock. */
const LOCK_REFRESH_MS = 30_000;
/** Browsers limit the height of an element, and with it the length of a list. */
export const ENTRIES_MAX = 300_000;

export interface Listing {
  /** The folder's node id. */
  folder: string;
  /** In name order. */
  entries: Entry[];
  /** Set while pages remain. */
  next?: string;
  /** The position in the journal up to which changes have been applied. */
  cursor: number;
  keeps_versions: boolean;
  /** Set if the folder, or one above it, is restricted. */
  restricted?: Schemas['FolderAccess'];
  /** Differs for each fetch of the first page. */
  generation: number;
  /** Why the remaining pages did not load. */
  error?: unknown;
}

let generations = 0;

export function fetchPage(space: string, path: string, limit: number, after?: string, signal?: AbortSignal) {
  return unwrap(api.GET('/api/v1/files', { params: { query: { space, path, limit, after } }, signal }));
}

/** Whether one request lists the folder again. Larger folders stay current through events alone. */
export function isSmall(listing: Listing | undefined): boolean {
  return !listing || (listing.next === undefined && listing.entries.length < FIRST_PAGE);
}

export function hasPagesToLoad(listing: Listing): boolean {
  return listing.next !== undefined && listing.entries.length < ENTRIES_MAX && !listing.error;
}

export function listingQuery(space: string, path: string) {
  return queryOptions({
    queryKey: ['files', space, path],
    queryFn: async ({ signal }): Promise<Listing> => {
      const page = await fetchPage(space, path, FIRST_PAGE, undefined, signal);
      return { ...page, entries: mergeByName([], page.entries), generation: ++generations };
    },
    staleTime: (query) => (isSmall(query.state.data) ? 0 : Infinity),
    refetchInterval: ({ state: { data } }) =>
      isSmall(data) && data?.entries.some(({ lock }) => lock) ? LOCK_REFRESH_MS : false,
    gcTime: 60_000,
    structuralSharing: false,
  });
}

export function entryQuery(space: string, path: string) {
  return queryOptions({
    queryKey: ['entry', space, path],
    queryFn: () => unwrap(api.GET('/api/v1/files/entry', { params: { query: { space, path } } })),
    gcTime: 0,
  });
}

/** Changes a cached listing, unless it has been fetched again since `generation`. */
export function updateListing(
  space: string,
  path: string,
  generation: number,
  change: (old: Listing) => Listing,
) {
  queryClient.setQueryData(listingQuery(space, path).queryKey, (old) =>
    old?.generation === generation ? change(old) : undefined,
  );
}

function replaceEntries(entries: Entry[], ids: Set<string>, additions: Entry[]): Entry[] {
  const kept = entries.filter(({ id }) => !ids.has(id));
  return kept.length === entries.length && additions.length === 0 ? entries : mergeByName(kept, additions);
}

export function applyChanges(listing: Listing, { changes, cursor }: Schemas['Changes']): Listing {
  const latest = new Map(changes.map((change) => [change.id, change]));
  // Events carry no locks. A lock belongs to a name.
  const locks = new Map(listing.entries.filter(({ lock }) => lock).map(({ name, lock }) => [name, lock]));
  const additions = [...latest.values()].flatMap(({ parent, entry }) =>
    entry && parent === listing.folder ? [{ ...entry, lock: locks.get(entry.name) }] : [],
  );
  return { ...listing, cursor, entries: replaceEntries(listing.entries, new Set(latest.keys()), additions) };
}

/** Whether changes can have effects on a listing that they do not report. */
export function needsRefresh(listing: Listing, path: string, { changes }: Schemas['Changes']): boolean {
  // Any change can alter a subfolder's totals: a move does not say where it came from. Folders sort first.
  if (listing.entries[0]?.kind === 'folder') return changes.length > 0;
  // A folder that changed elsewhere may be this one or a parent of it, which changes the path.
  return (
    path !== '' && changes.some(({ parent, entry }) => entry?.kind === 'folder' && parent !== listing.folder)
  );
}

/** A folder's entries. The first page comes at once, and the others follow in the background. */
export function useListing(space: Space, path: string) {
  const query = useQuery(listingQuery(space.id, path));
  const generation = query.data?.generation;
  const after = query.data && hasPagesToLoad(query.data) ? query.data.next : undefined;

  useEffect(() => {
    if (generation === undefined || after === undefined) return;
    const abort = new AbortController();
    const update = (change: (old: Listing) => Listing) => {
      if (!abort.signal.aborted) updateListing(space.id, path, generation, change);
    };
    fetchPage(space.id, path, LATER_PAGE, after, abort.signal).then(
      ({ entries, next }) => {
        // An entry that was renamed meanwhile can be on two pages.
        const ids = new Set(entries.map(({ id }) => id));
        update((old) => ({ ...old, next, entries: replaceEntries(old.entries, ids, entries) }));
      },
      (error: unknown) => update((old) => ({ ...old, error })),
    );
    return () => abort.abort();
  }, [space.id, path, generation, after]);

  return query;
}
