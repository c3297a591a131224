import { t } from '../../lib/i18n';
import { displayName } from '../../ui';

/** "alice on laptop", or as much of it as is known. */
export function describeAuthor({ author, device }: { author?: string; device?: string }): string {
  // A browser's session is named like "Chrome on Linux".
  if (author && device?.includes(' on ')) return displayName(`${author} (${device})`);
  return displayName(
    author && device ? t('{author} on {device}', { author, device }) : [author, device].join(''),
  );
}
