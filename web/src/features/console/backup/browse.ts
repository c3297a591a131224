// Reads listings from the backup.
import { useQuery } from '@tanstack/react-query';
import { unwrap, type AdminSchemas } from '../../../api';
import { admin } from '../shared';

export type Listing = AdminSchemas['BackupListing'];
type Request = AdminSchemas['BrowseBackup'];

/** Repeats the request while the server replays metadata. The server waits before it answers without a listing. */
export async function browse(body: Request, signal?: AbortSignal): Promise<Listing> {
  for (;;) {
    const { listing } = await unwrap(admin.POST('/v1/backup/browse', { body, signal }));
    if (listing) return listing;
  }
}

/** Each listing is an audit entry, so it is not repeated in the background. */
export function useListing(request: Request) {
  return useQuery({
    queryKey: ['backup-listing', request],
    queryFn: ({ signal }) => browse(request, signal),
    refetchOnWindowFocus: false,
    refetchOnReconnect: false,
    // The newest time advances, so a later visit must not show this listing.
    gcTime: 0,
  });
}
