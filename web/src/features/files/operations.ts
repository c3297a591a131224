import {
  api,
  contentUrl,
  errorMessage,
  isApiError,
  spaceChanged,
  spaceName,
  startDownload,
  unwrap,
  zipUrl,
  type Entry,
  type Schemas,
  type Space,
} from '../../api';
import { t } from '../../lib/i18n';
import { baseName, isWithin, joinPath } from '../../lib/paths';
import { displayName, toast, toastError } from '../../ui';
import { confirmAccessChange, isAnybody, mergeAffected, NOBODY } from './access-change';
import { fetchPage } from './listing';

const DELETE_BATCH = 500;
/** Common proxies refuse a request line above 8 kB. */
const URL_MAX = 7500;

/** A folder. */
export interface Place {
  space: Space;
  path: string;
}

export function describe(entries: Entry[]): string {
  const [first] = entries;
  return first && entries.length === 1
    ? t('“{name}”', { name: displayName(first.name) })
    : t('{count, plural, one {# item} other {# items}}', { count: entries.length });
}

export function placeName({ space, path }: Place): string {
  return displayName(baseName(path) || spaceName(space));
}

let lastUndo: (() => void) | undefined;

/** Undoes the latest rename, move or deletion, once. */
export function undo(): void {
  lastUndo?.();
}

function offerUndo(message: string, revert: () => Promise<void>) {
  const onAction = () => {
    if (lastUndo === onAction) lastUndo = undefined;
    dismiss();
    revert().catch(toastError);
  };
  const dismiss = toast(message, { action: { label: t('Undo'), onAction } });
  lastUndo = onAction;
}

export async function createFolder({ space, path }: Place, name: string): Promise<Entry> {
  const entry = await unwrap(
    api.POST('/api/v1/files/folder', { body: { space: space.id, path: joinPath(path, name) } }),
  );
  spaceChanged(space);
  return entry;
}

export async function rename(
  { space, path }: Place,
  from: string,
  to: string,
  onConflict?: Schemas['OnConflict'],
) {
  const body = {
    space: space.id,
    from: joinPath(path, from),
    to: joinPath(path, to),
    on_conflict: onConflict,
  };
  // After a refusal, the refreshed list shows the lock that caused it.
  const moved = await unwrap(api.POST('/api/v1/files/move', { body })).finally(() => spaceChanged(space));
  if (onConflict === 'replace') return;
  offerUndo(t('Renamed “{name}” to {item}', { name: displayName(from), item: describe([moved.entry]) }), () =>
    undoMove(space, body.from, moved),
  );
}

/** The server refuses if another file has taken either path meanwhile. */
async function undoMove(space: Space, from: string, { entry, path: to }: Schemas['Found'], target = space) {
  const body = { space: space.id, id: entry.id, from, to, to_space: target.id };
  await unwrap(api.POST('/api/v1/files/move/undo', { body })).finally(() => spacesChanged(space, target));
}

function spacesChanged(source: Space, target: Space) {
  spaceChanged(source);
  if (target.id !== source.id) spaceChanged(target);
}

/** The shares and links that deleting entries would stop, as in "1 share and 2 links". Empty if there are none. */
export async function describeSharing({ space, path }: Place, entries: Entry[]): Promise<string> {
  if (space.role !== 'owner') return '';
  let [shares, links] = [0, 0];
  for (let start = 0; start < entries.length; start += DELETE_BATCH) {
    const paths = entries.slice(start, start + DELETE_BATCH).map(({ name }) => joinPath(path, name));
    const counts = await unwrap(
      api.POST('/api/v1/files/sharing-counts', { body: { space: space.id, paths } }),
    );
    shares += counts.shares;
    links += counts.links;
  }
  if (shares > 0 && links > 0) {
    return t(
      '{shares, plural, one {# share} other {# shares}} and {links, plural, one {# link} other {# links}}',
      { shares, links },
    );
  }
  if (shares > 0) return t('{count, plural, one {# share} other {# shares}}', { count: shares });
  return links > 0 ? t('{count, plural, one {# link} other {# links}}', { count: links }) : '';
}

/** Moves entries to the trash. If it fails halfway, what was deleted can still be undone. */
export async function remove({ space, path }: Place, entries: Entry[]): Promise<void> {
  const done: Schemas['Undelete'][] = [];
  const dismiss =
    entries.length > DELETE_BATCH
      ? toast(t('Deleting {items}…', { items: describe(entries) }), { isPending: true })
      : undefined;
  try {
    for (let start = 0; start < entries.length; start += DELETE_BATCH) {
      const paths = entries.slice(start, start + DELETE_BATCH).map(({ name }) => joinPath(path, name));
      const reply = await unwrap(api.POST('/api/v1/files/delete', { body: { space: space.id, paths } }));
      done.push({ space: space.id, paths, since_ms: reply.deleted_ms });
    }
  } finally {
    dismiss?.();
    spaceChanged(space);
    const deleted = entries.slice(0, done.length * DELETE_BATCH);
    if (deleted.length > 0) {
      offerUndo(t('Deleted {items}', { items: describe(deleted) }), async () => {
        for (const body of done) await unwrap(api.POST('/api/v1/files/undelete', { body }));
        spaceChanged(space);
        toast(t('Restored {items}', { items: describe(deleted) }));
      });
    }
  }
}

/** Moves entries to the trash, unless the user must confirm first. It then returns the dialog to show. */
export async function removeOrAsk(place: Place, entries: Entry[]) {
  const sharing = await describeSharing(place, entries);
  const question = (type: 'delete' | 'delete-shared') => ({ type, entries, sharing });
  if (sharing) {
    const { keeps_versions } = await fetchPage(place.space.id, place.path, 1);
    return question(keeps_versions ? 'delete-shared' : 'delete');
  }
  try {
    await remove(place, entries);
    return undefined;
  } catch (error) {
    if (isApiError(error, 'no_trash')) return question('delete');
    throw error;
  }
}

/** Deletes entries in a space that has no trash. */
export async function removePermanently({ space, path }: Place, entries: Entry[]): Promise<void> {
  try {
    for (let start = 0; start < entries.length; start += DELETE_BATCH) {
      const paths = entries.slice(start, start + DELETE_BATCH).map(({ name }) => joinPath(path, name));
      await unwrap(
        api.POST('/api/v1/files/delete', { body: { space: space.id, paths, allow_permanent: true } }),
      );
    }
  } finally {
    spaceChanged(space);
  }
  toast(t('Deleted {items}', { items: describe(entries) }));
}

/** Why entries cannot go to a folder, or nothing if they can. */
export function transferProblem(
  verb: 'move' | 'copy',
  from: Place,
  entries: Entry[],
  to: Place,
): string | undefined {
  if (from.space.id !== to.space.id) return undefined;
  if (verb === 'move' && from.path === to.path) return t('Choose another folder.');
  const isInside = entries.some(
    ({ kind, name }) => kind === 'folder' && isWithin(to.path, joinPath(from.path, name)),
  );
  return isInside ? t('A folder cannot go inside itself.') : undefined;
}

function transferFailure(verb: 'move' | 'copy', entries: Entry[], error: unknown): string {
  const failure = { item: describe(entries), reason: errorMessage(error) };
  return verb === 'move'
    ? t('Could not move {item}. {reason}', failure)
    : t('Could not copy {item}. {reason}', failure);
}

/**
 * Moves or copies entries, reports the result in toasts, and returns whether all of them arrived. It asks first if
 * anybody gains or loses access.
 */
export async function transfer(verb: 'move' | 'copy', from: Place, entries: Entry[], to: Place) {
  let [gains, loses] = [NOBODY, NOBODY];
  try {
    for (let start = 0; start < entries.length; start += DELETE_BATCH) {
      const paths = entries.slice(start, start + DELETE_BATCH).map(({ name }) => joinPath(from.path, name));
      const body = { space: from.space.id, paths, to_space: to.space.id, to: to.path, copy: verb === 'copy' };
      const preview = await unwrap(api.POST('/api/v1/files/access/preview', { body }));
      [gains, loses] = [mergeAffected(gains, preview.gains), mergeAffected(loses, preview.loses)];
    }
  } catch (error) {
    toast(transferFailure(verb, entries, error), { isError: true });
    return false;
  }
  const change = { verb, items: describe(entries), folder: placeName(to), gains, loses };
  if ((isAnybody(gains) || isAnybody(loses)) && !(await confirmAccessChange(change))) return false;
  return runTransfer(verb, from, entries, to, verb === 'copy');
}

/** It never replaces anything. */
async function runTransfer(
  verb: 'move' | 'copy',
  from: Place,
  entries: Entry[],
  to: Place,
  keepBoth: boolean,
) {
  const done: { entry: Entry; result: Schemas['Found'] }[] = [];
  const taken: Entry[] = [];
  const isAcross = to.space.id !== from.space.id;
  const send = (name: string) => {
    const body: Schemas['Transfer'] = {
      space: from.space.id,
      from: joinPath(from.path, name),
      to_space: isAcross ? to.space.id : undefined,
      to: joinPath(to.path, name),
      on_conflict: keepBoth ? 'keep_both' : 'fail',
    };
    return unwrap(api.POST(`/api/v1/files/${verb}`, { body })).finally(() =>
      spacesChanged(from.space, to.space),
    );
  };

  const all = { items: describe(entries) };
  const dismiss = toast(verb === 'move' ? t('Moving {items}…', all) : t('Copying {items}…', all), {
    isPending: true,
  });
  for (const entry of entries) {
    try {
      done.push({ entry, result: await send(entry.name) });
    } catch (error) {
      if (isApiError(error, 'exists') && !keepBoth) {
        taken.push(entry);
        continue;
      }
      const message = transferFailure(verb, [entry], error);
      const rest = entries.slice(entries.indexOf(entry));
      const resume = {
        label: t('Try again'),
        onAction: () => void runTransfer(verb, from, rest, to, keepBoth),
      };
      toast(message, { isError: true, action: verb === 'move' && isAcross ? resume : undefined });
      break;
    }
  }
  dismiss();

  const folder = placeName(to);
  const summary = { items: describe(done.map(({ entry }) => entry)), folder };
  if (done.length > 0 && verb === 'copy') toast(t('Copied {items} to “{folder}”', summary));
  if (done.length > 0 && verb === 'move') {
    offerUndo(t('Moved {items} to “{folder}”', summary), async () => {
      for (const { entry, result } of done) {
        // One item that cannot go back must not keep the others in the wrong place.
        await undoMove(from.space, joinPath(from.path, entry.name), result, to.space).catch(toastError);
      }
    });
  }
  if (taken.length > 0) {
    toast(
      taken.length > 1
        ? t('“{folder}” already has {items} with the same names.', { folder, items: describe(taken) })
        : t('“{folder}” already has {item}.', { folder, item: describe(taken) }),
      {
        isError: true,
        action: { label: t('Keep both'), onAction: () => void runTransfer(verb, from, taken, to, true) },
      },
    );
  }
  return done.length === entries.length;
}

/** Downloads one file as it is, and anything else as a ZIP. `isAll` says that the entries are the whole folder. */
export function download({ space, path }: Place, entries: Entry[], isAll: boolean): void {
  const [first] = entries;
  if (first && entries.length === 1) {
    const url = first.kind === 'file' ? contentUrl : zipUrl;
    startDownload(url(space, joinPath(path, first.name)));
    return;
  }
  const url = zipUrl(space, path, isAll ? undefined : entries.map(({ name }) => name));
  if (url.length <= URL_MAX) startDownload(url);
  else {
    toast(t('Too many items are selected for one ZIP. Select fewer, or download the whole folder.'), {
      isError: true,
      action: { label: t('Download folder'), onAction: () => startDownload(zipUrl(space, path)) },
    });
  }
}
