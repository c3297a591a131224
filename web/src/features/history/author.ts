import { displayName } from '../../ui';

/** "alice on laptop", or as much of it as is known. */
export function describeAuthor({ author, device }: { author?: string; device?: string }): string {
  return displayName([author, device].filter(Boolean).join(' on '));
}
