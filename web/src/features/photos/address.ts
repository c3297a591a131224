// The address of Photos names the month at the top of the screen, and the photo in the viewer.
import { goBack } from '../../lib/back';
import { navigate } from '../../lib/router';
import { monthParam, parseMonth } from './months';
import type { Photo, Position } from './timeline';

export function readAddress({ searchParams: params }: URL) {
  const id = params.get('preview');
  const taken_ms = Number(params.get('taken') ?? NaN);
  const viewed: Position | undefined = id && Number.isSafeInteger(taken_ms) ? { id, taken_ms } : undefined;
  return { path: params.get('path') ?? '', month: parseMonth(params.get('month')), viewed };
}

function change(values: Record<string, string | undefined>, options: Parameters<typeof navigate>[1]) {
  const url = new URL(location.href);
  for (const [name, value] of Object.entries(values)) {
    if (value === undefined) url.searchParams.delete(name);
    else url.searchParams.set(name, value);
  }
  navigate(url.pathname + url.search, options);
}

/** Without a month, the address leads to the newest photos. */
export function setMonth(month: number | undefined, options?: Parameters<typeof navigate>[1]): void {
  change({ month: month === undefined ? undefined : monthParam(month) }, options);
}

/** Marks a history entry that was pushed by opening the viewer, so that closing it can go back. */
const PUSHED = 'preview';

// With the time, the photo's page can be found after a reload.
const viewerParams = (photo?: Photo) => ({ preview: photo?.entry.id, taken: photo?.taken_ms.toString() });

export const openViewer = (photo: Photo) => change(viewerParams(photo), { state: PUSHED });

export const showInViewer = (photo: Photo) =>
  change(viewerParams(photo), { replace: true, state: history.state });

export function closeViewer(): void {
  if (history.state === PUSHED) goBack();
  else change(viewerParams(), { replace: true });
}
