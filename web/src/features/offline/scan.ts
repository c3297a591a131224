// Asks the server where a kept file or folder is now, and what is in it.
import {
  api,
  isApiError,
  offlineError,
  queryClient,
  spaceName,
  spacesQuery,
  unwrap,
  type Entry,
  type Schemas,
} from '../../api';
import { t } from '../../lib/i18n';
import { joinPath } from '../../lib/paths';
import { fetchPage } from '../files/listing';
import { descend, readable, type Kept, type Node, type Tree } from './kept';

/** Chromium lists 15,000 keys of a cache, but not 20,000. While it is updated, a file has two copies. */
const ITEMS_MAX = 5000;
const PAGE = 5000;
const TIMEOUT_MS = 30_000;
/** The root of every whole space has this id. */
const ROOT_ID = '0';

type Located = Schemas['Located'];

/** Only these answers of the server remove a copy. A proxy's 403 or 404 has another code. */
export const isGone = (error: unknown) => isApiError(error, 'not_found') || isApiError(error, 'denied');

async function inTime<T>(request: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const signal = AbortSignal.timeout(TIMEOUT_MS);
  return request(signal).catch((error: unknown) => {
    throw signal.aborted ? offlineError() : error;
  });
}

export async function findByPath(space: string, path: string): Promise<Located> {
  const params = { query: { space, path } };
  return {
    space,
    path,
    entry: await inTime((signal) => unwrap(api.GET('/api/v1/files/entry', { params, signal }))),
  };
}

/** Returns undefined if it was deleted, or if the user may no longer open it. */
export async function locate({ space, path, root: { entry } }: Tree): Promise<Located | undefined> {
  const unlessGone = (error: unknown) => {
    if (!isGone(error)) throw error;
    return undefined;
  };
  const params = { query: { id: entry.id } };
  const byId = () => inTime((signal) => unwrap(api.GET('/api/v1/files/by-id', { params, signal })));
  const found =
    (entry.id === ROOT_ID ? undefined : await byId().catch(unlessGone)) ??
    // Many programs save by replacing the file, which gives it a new id.
    (await findByPath(space, path).catch(unlessGone));
  return found?.entry.kind === entry.kind && found.entry.restricted !== 'closed' ? found : undefined;
}

async function list(space: string, path: string): Promise<Entry[]> {
  const entries: Entry[] = [];
  let after: string | undefined;
  do {
    const page = await inTime((signal) => fetchPage(space, path, PAGE, after, signal));
    entries.push(...page.entries);
    after = page.next;
  } while (after !== undefined && entries.length <= ITEMS_MAX);
  return entries.filter(({ restricted }) => restricted !== 'closed');
}

/** A subfolder that is closed to the user leaves the tag as it is, but not the totals. */
function isUnchanged(old: Entry, now: Entry): boolean {
  const fields = ['id', 'tag', 'bytes', 'files', 'folders'] as const;
  return now.tag !== undefined && fields.every((field) => old[field] === now[field]);
}

/** Lists the folders that differ from `kept`. It fails as a whole, so that an error never looks like a deletion. */
export async function scan({ space, path, entry }: Located, kept?: Kept): Promise<Tree> {
  const known = kept ? descend(kept.root, path) : [];
  const byId = new Map(known.map(({ node }) => [node.entry.id, node]));
  const byPath = new Map(known.map((old) => [old.path, old.node]));
  let items = 0;
  function count(more: number) {
    items += more;
    if (items <= ITEMS_MAX) return;
    throw new Error(
      t('This folder has more than {count, number} items. Keep some of its subfolders offline instead.', {
        count: ITEMS_MAX,
      }),
    );
  }

  async function visit(entry: Entry, path: string): Promise<Node> {
    const old = byId.get(entry.id) ?? byPath.get(path);
    if (entry.kind === 'file') return { entry, older: kept && old && readable(kept, old) };
    if (old && isUnchanged(old.entry, entry)) {
      count(descend(old).length - 1);
      return { entry, children: old.children };
    }
    const entries = await list(space, path).catch((error: unknown) => {
      if (kept && isApiError(error, 'denied')) return [];
      throw error;
    });
    count(entries.length);
    const children: Node[] = [];
    for (const child of entries) children.push(await visit(child, joinPath(path, child.name)));
    return { entry, children };
  }

  const root = await visit(entry, path);
  const found = queryClient.getQueryData(spacesQuery.queryKey)?.find(({ id }) => id === space);
  return { space, spaceName: found ? spaceName(found) : (kept?.spaceName ?? space), path, root };
}
