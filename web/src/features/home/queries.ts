// Favourites and recent files. The file list imports this module, so it must stay small.
import { queryOptions } from '@tanstack/react-query';
import { api, queryClient, unwrap, type Entry } from '../../api';
import { t } from '../../lib/i18n';
import { displayName, toast, toastError } from '../../ui';

export const favouritesQuery = queryOptions({
  queryKey: ['favourites'],
  queryFn: () => unwrap(api.GET('/api/v1/favourites')),
  staleTime: 10_000,
});

export const recentFilesQuery = queryOptions({
  queryKey: ['recent-files'],
  queryFn: () => unwrap(api.GET('/api/v1/recent')),
});

export const recentSharesQuery = queryOptions({
  queryKey: ['recent-shares'],
  queryFn: () => unwrap(api.GET('/api/v1/recent/shares')),
});

/** Refreshes the home page, and the stars in file lists. */
export async function favouritesChanged(): Promise<void> {
  await queryClient.invalidateQueries({
    predicate: ({ queryKey }) => queryKey.includes('favourites') || queryKey.includes('marks'),
  });
}

/** Reports its result in a toast and never rejects, so the caller may unmount while it runs. */
export async function setFavourite(entry: Pick<Entry, 'id' | 'name'>, isFavourite: boolean): Promise<void> {
  const { id } = entry;
  const name = displayName(entry.name);
  try {
    if (isFavourite) await unwrap(api.PUT('/api/v1/favourites', { body: { id } }));
    else await unwrap(api.DELETE('/api/v1/favourites', { params: { query: { id } } }));
    toast(
      isFavourite
        ? t('Added “{name}” to your favourites.', { name })
        : t('Removed “{name}” from your favourites.', { name }),
    );
    await favouritesChanged();
  } catch (error) {
    toastError(error);
  }
}

/** Adds a file to the recent files. A failure is ignored, because the file opens anyway. */
export function reportOpened({ id, kind }: Pick<Entry, 'id' | 'kind'>): void {
  if (kind === 'file') api.POST('/api/v1/recent', { body: { id } }).catch(() => undefined);
}
