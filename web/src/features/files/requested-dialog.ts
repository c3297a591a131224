// The desktop client links to a dialog with `action=share` or `action=versions`.
import { joinPath } from '../../lib/paths';
import { navigate } from '../../lib/router';
import { commandsFor } from './commands';
import type { OpenDialog } from './FileDialogs';
import type { Listing } from './listing';
import type { Marks } from './marks';
import type { Place } from './operations';

/** The dialog that an address asks for, if the menu of its file or folder offers it too. */
export function requestedDialog(
  params: URLSearchParams,
  { space, path }: Place,
  listing: Listing,
  marks: Marks,
  mayShare: boolean,
): OpenDialog | undefined {
  const type = params.get('action');
  if (type !== 'share' && type !== 'versions') return undefined;
  const preview = params.get('preview');
  if (preview === null) {
    const isOffered = type === 'share' && mayShare && (space.role === 'owner' || path !== '');
    return isOffered ? { type, path, kind: 'folder' } : undefined;
  }
  const entry = listing.entries.find(({ name }) => name === preview);
  if (!entry || !commandsFor(space, [entry], marks, mayShare).some(({ id }) => id === type)) return undefined;
  return { type, path: joinPath(path, entry.name), kind: entry.kind };
}

/** Closes the dialog. It replaces the address, so that Back and a reload do not open the dialog again. */
export function forgetAction(): void {
  const url = new URL(location.href);
  url.searchParams.delete('action');
  navigate(url.pathname + url.search, { replace: true });
}
