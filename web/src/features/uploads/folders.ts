// What the destination folders hold. Each is listed once for a whole selection, and not for each file.
import { offlineError, type Entry } from '../../api';
import { baseName, joinPath, parentPath } from '../../lib/paths';
import type { Item } from './item';
import { listFolder } from './transport';

/** Names that differ only in case or in Unicode form collide on many computers. */
const fold = (name: string) => name.normalize().toLowerCase();

class Folder {
  private readonly names = new Set<string>();
  private readonly bySize = new Map<number, Entry[]>();

  add(entry: Entry) {
    this.names.add(fold(entry.name));
    const entries = this.withSize(entry.bytes);
    entries.push(entry);
    this.bySize.set(entry.bytes, entries);
  }

  withSize(bytes: number): Entry[] {
    return this.bySize.get(bytes) ?? [];
  }

  /** Takes the first free one of "a/b.pdf", "a/b (2).pdf" and so on, so that parallel uploads get different names. */
  reserve(path: string): string {
    const wanted = baseName(path);
    const end = wanted.lastIndexOf('.') > 0 ? wanted.lastIndexOf('.') : wanted.length;
    let name = wanted;
    for (let number = 2; this.names.has(fold(name)); number++) {
      name = `${wanted.slice(0, end)} (${number})${wanted.slice(end)}`;
    }
    this.names.add(fold(name));
    return joinPath(parentPath(path), name);
  }
}

const folders = new Map<string, Promise<Folder>>();

const keyOf = ({ space, path }: Item) => JSON.stringify([space, parentPath(path)]);

async function list(item: Item, signal: AbortSignal): Promise<Folder> {
  const folder = new Folder();
  try {
    let after: string | undefined;
    do {
      const page = await listFolder(item.space, parentPath(item.path), after, signal);
      for (const entry of page?.entries ?? []) folder.add(entry);
      after = page?.next;
    } while (after);
    return folder;
  } catch (error) {
    folders.delete(keyOf(item));
    // Other items may be waiting for this list. They try again.
    throw signal.aborted ? offlineError() : error;
  }
}

export function folderOf(item: Item, signal: AbortSignal): Promise<Folder> {
  const folder = folders.get(keyOf(item)) ?? list(item, signal);
  folders.set(keyOf(item), folder);
  return folder;
}

/** Adds an uploaded file to the list of its folder, if there is one. */
export function noteUploaded(item: Item, entry: Entry) {
  folders.get(keyOf(item))?.then(
    (folder) => folder.add(entry),
    () => undefined,
  );
}

export function forgetFolders() {
  folders.clear();
}
