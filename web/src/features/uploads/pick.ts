// Turns what the user picked or dropped into files and empty folders with relative paths.
import type { Picked } from './item';

export const fromFileList = (files: Iterable<File>): Picked[] =>
  Array.from(files, (file) => ({ path: file.webkitRelativePath || file.name, file }));

export interface Dropped {
  picked: Picked[];
  unreadable: string[];
}

/** Call this during the drop event: the browser empties `data` afterwards. */
export async function fromDrop(data: DataTransfer): Promise<Dropped> {
  const dropped: Dropped = { picked: [], unreadable: [] };
  const roots = Array.from(data.items)
    .filter((item) => item.kind === 'file')
    .map((item) => ({ entry: item.webkitGetAsEntry(), file: item.getAsFile() }));
  for (const { entry, file } of roots) {
    if (entry?.isDirectory) await walk(entry, entry.name, dropped);
    else if (file) dropped.picked.push({ path: file.name, file });
  }
  return dropped;
}

async function walk(entry: FileSystemEntry, path: string, dropped: Dropped): Promise<void> {
  try {
    if (entry.isFile) {
      const file = await new Promise<File>((resolve, reject) => {
        (entry as FileSystemFileEntry).file(resolve, reject);
      });
      dropped.picked.push({ path, file });
      return;
    }
    const reader = (entry as FileSystemDirectoryEntry).createReader();
    // Each call returns only some of the children.
    for (let first = true; ; first = false) {
      const children = await new Promise<FileSystemEntry[]>((resolve, reject) => {
        reader.readEntries(resolve, reject);
      });
      if (children.length === 0) {
        if (first) dropped.picked.push({ path });
        return;
      }
      await Promise.all(children.map((child) => walk(child, `${path}/${child.name}`, dropped)));
    }
  } catch {
    dropped.unreadable.push(path);
  }
}
