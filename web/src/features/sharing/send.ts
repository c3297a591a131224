// Hands links and files to other apps through the system's share sheet.
import { apiFetch, contentUrl, startDownload, type Entry, type Space } from '../../api';
import { formatBytes } from '../../lib/format';
import { t } from '../../lib/i18n';
import { extension } from '../../lib/paths';
import { displayName, toast, toastError } from '../../ui';

/** The file passes through memory, and Chrome refuses more than 50 MiB. */
const SEND_BYTES_MAX = 50_000_000;
/** The server names only the types of pictures, sound and video. Chrome refuses a file without a known type. */
const TYPES = new Map([
  ['pdf', 'application/pdf'],
  ['txt', 'text/plain'],
  ['csv', 'text/csv'],
]);

export const canSendLinks = 'share' in navigator;
export const canSendFiles = 'canShare' in navigator && navigator.canShare({ files: [new File([], 'a.txt')] });

const isNamed = (error: unknown, name: string) => error instanceof DOMException && error.name === name;

/** `path` includes the base. Call it directly from a click. */
export function sendUrl(path: string): void {
  navigator.share({ url: location.origin + path }).catch((error: unknown) => {
    if (!isNamed(error, 'AbortError'))
      toast(t('The browser did not allow sending. Copy the link instead.'), { isError: true });
  });
}

/** Downloads a file and opens the share sheet. It reports problems in toasts, and never rejects. */
export async function sendFile(space: Space, path: string, entry: Entry): Promise<void> {
  const url = contentUrl(space, path);
  const name = displayName(entry.name);
  const refuse = (message: string) =>
    toast(message, { isError: true, action: { label: t('Download'), onAction: () => startDownload(url) } });
  if (entry.bytes > SEND_BYTES_MAX) {
    const size = formatBytes(SEND_BYTES_MAX);
    refuse(t('Only files of up to {size} can be sent. Download this one, or share a link.', { size }));
    return;
  }

  const dismiss = toast(t('Preparing “{name}”…', { name }), { isPending: true });
  const blob = await apiFetch(url)
    .then((response) => response.blob())
    .catch(toastError);
  dismiss();
  if (!blob) return;
  const files = [new File([blob], name, { type: TYPES.get(extension(name)) ?? blob.type })];
  const send = (onRefused: () => void) =>
    navigator.share({ files }).catch((error: unknown) => {
      if (!isNamed(error, 'AbortError')) onRefused();
    });
  const giveUp = () => refuse(t('This browser cannot send this file. Download it, or share a link.'));
  // A click allows the sheet for a few seconds only. After a longer download, it takes another click.
  const askAgain = () =>
    toast(t('“{name}” is ready to send.', { name }), {
      action: { label: t('Send file'), onAction: () => void send(giveUp) },
    });
  await send(navigator.userActivation.isActive ? giveUp : askAgain);
}
