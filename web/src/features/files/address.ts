// Names differ between the owner and each guest, and change with a rename. So an address also carries an id.
import { queryOptions, useQuery } from '@tanstack/react-query';
import { useEffect } from 'react';
import { api, isApiError, queryClient, spacesQuery, unwrap, type Space } from '../../api';
import { navigate, routes, useLocation } from '../../lib/router';
import { hasPagesToLoad, type Listing } from './listing';

/** The root of a whole space. Its name is the same for everybody. */
const ROOT_ID = '0';

/** The id of a listed folder, if an address can use it. */
function folderId(space: Space, listing: Listing): string | undefined {
  return space.kind === 'folder' && listing.folder !== ROOT_ID ? listing.folder : undefined;
}

/** The id that the names of an address lead to: null if there is none, and undefined while that is unknown. */
export function shownId(space: Space, listing: Listing, preview: string | null): string | null | undefined {
  if (preview === null) return folderId(space, listing) ?? null;
  const file = listing.entries.find(({ name }) => name === preview);
  return file?.id ?? (hasPagesToLoad(listing) ? undefined : null);
}

/** The signed-in user's address of a file or folder. */
export function addressQuery(id: string) {
  return queryOptions({
    queryKey: ['address', id],
    queryFn: async () => {
      const found = await unwrap(api.GET('/api/v1/files/by-id', { params: { query: { id } } }));
      // The share can be newer than the list of spaces.
      if (!queryClient.getQueryData(spacesQuery.queryKey)?.some((space) => space.id === found.space)) {
        await queryClient.invalidateQueries(spacesQuery);
      }
      return routes.entry({ id: found.space }, found.path, found.entry);
    },
    retry: false,
    gcTime: 0,
  });
}

export function isUnknownId(error: unknown): boolean {
  return isApiError(error, 'not_found') || isApiError(error, 'invalid');
}

/**
 * Keeps the browser's address and its id in agreement. An address without an id gets `shown`. One whose names lead
 * elsewhere is replaced with the id's current place; if the id cannot be found, the names count.
 */
export function useAddress(shown: string | null | undefined) {
  const url = useLocation();
  const here = url.pathname + url.search;
  const id = url.searchParams.get('id');
  const isStale = id !== null && shown !== undefined && shown !== id;
  const lookup = useQuery({ ...addressQuery(id ?? ''), enabled: isStale });
  // An earlier answer can be from before a rename.
  const isWaiting = isStale && (lookup.isPending || lookup.isFetching);

  const kept = [...url.searchParams]
    .filter(([name]) => name === 'comment' || name === 'action')
    .map(([name, value]) => `&${name}=${encodeURIComponent(value)}`)
    .join('');
  let target: string | undefined;
  if (id === null && shown) target = `${here}&id=${shown}`;
  else if (isStale && !isWaiting) {
    if (!lookup.error) target = lookup.data && lookup.data + kept;
    else if (shown && isUnknownId(lookup.error)) target = here.replace(/([?&]id=)[^&]*/, `$1${shown}`);
  }
  const redirect = target === here ? undefined : target;
  useEffect(() => {
    if (redirect && location.href === url.href) navigate(redirect, { replace: true, state: history.state });
  }, [redirect, url]);

  return {
    isResolving: isWaiting || (isStale && redirect !== undefined),
    error: isStale ? lookup.error : null,
    retry: lookup.refetch,
  };
}
