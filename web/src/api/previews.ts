// The kinds of files that this gateway can convert. The session is loaded before any file is shown.
import { extension } from '../lib/paths';
import { queryClient, sessionQuery } from './queries';

/** For a session without the list, such as one from an older gateway. */
const BASIC_THUMBNAILS = ['jpg', 'jpeg', 'png', 'gif', 'webp'];

const extensions = () => queryClient.getQueryData(sessionQuery.queryKey)?.previews;

export function hasThumbnail(name: string): boolean {
  return (extensions()?.thumbnail ?? BASIC_THUMBNAILS).includes(extension(name));
}

export function hasPdfPreview(name: string): boolean {
  return extensions()?.pdf.includes(extension(name)) ?? false;
}
