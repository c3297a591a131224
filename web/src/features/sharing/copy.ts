import type { Entry, Space } from '../../api';
import { t } from '../../lib/i18n';
import { routes } from '../../lib/router';
import { toast } from '../../ui';

/** Plain HTTP has no Clipboard API. */
function copyByCommand(text: string): boolean {
  const fill = (event: ClipboardEvent) => {
    event.clipboardData?.setData('text/plain', text);
    event.preventDefault();
  };
  document.addEventListener('copy', fill);
  // eslint-disable-next-line @typescript-eslint/no-deprecated -- it has no replacement on plain HTTP
  const copied = document.execCommand('copy');
  document.removeEventListener('copy', fill);
  return copied;
}

/** Copies the URL of `path`, which includes the base, and reports the outcome. It never rejects. */
export async function copyUrl(path: string, confirmation: string): Promise<void> {
  const url = location.origin + path;
  try {
    await navigator.clipboard.writeText(url);
  } catch {
    if (!copyByCommand(url)) {
      toast(t('The browser did not allow copying. The address is {url}', { url }), { isError: true });
      return;
    }
  }
  toast(confirmation);
}

/** The address for people who have access. The root of a whole space has no id, and needs `space`. */
export function addressOf({ id }: Pick<Entry, 'id'>, space?: Space): string {
  return id === '0' && space ? routes.files({ id: space.name }) : routes.byId(id);
}

export function copyAddress(entry: Pick<Entry, 'id'>, space?: Space): Promise<void> {
  return copyUrl(addressOf(entry, space), t('Link copied. It works only for people who have access.'));
}
