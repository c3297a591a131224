// A file or folder that the user keeps offline, and how much of it is on this device.
import { hasPdfPreview, hasThumbnail, type Entry } from '../../api';
import { joinPath } from '../../lib/paths';
import { hasDataView } from '../preview/kind';
import { prefersThumbnail } from '../preview/source';

export interface Node {
  /** As the server last described it. */
  entry: Entry;
  children?: Node[];
  /** An earlier state of a file. Its copy stays until the current one is complete. */
  older?: Entry;
}

export interface Tree {
  space: string;
  spaceName: string;
  path: string;
  root: Node;
}

export interface Kept extends Tree {
  /** It stays the same when the file or folder is renamed, moved or replaced. */
  key: string;
  /** The `partKey` of everything that is on this device. */
  stored: Set<string>;
}

/** A file's content, and what the server makes of it for the viewer. */
export const PARTS = ['original', 'pdf', 'data', 'thumbnail'] as const;
export type Part = (typeof PARTS)[number];

export const partPath = (part: Part) => `/offline/${part}`;

/** Has no name in it, so a rename downloads nothing. */
export function partKey({ id, version = '', bytes, modified_ms = 0 }: Entry, part: Part): string {
  return `${partPath(part)}?${new URLSearchParams({ file: [id, version, bytes, modified_ms].join('-') }).toString()}`;
}

export function missingParts({ stored }: Pick<Kept, 'stored'>, entry: Entry): Part[] {
  const { name } = entry;
  const needed = {
    original: true,
    pdf: hasPdfPreview(name),
    data: hasDataView(name),
    // The size is 0 because a large photo needs no reduced picture when it is on the device.
    thumbnail: hasThumbnail(name) && prefersThumbnail(name, 0),
  };
  return PARTS.filter((part) => needed[part] && !stored.has(partKey(entry, part)));
}

/** The state of a file that opens offline, if any does. */
export function readable(kept: Pick<Kept, 'stored'>, { entry, older }: Node): Entry | undefined {
  if (missingParts(kept, entry).length === 0) return entry;
  return [older, entry].find((state) => state && kept.stored.has(partKey(state, 'original')));
}

/** A node and all nodes below it, each with its path. */
export function descend(node: Node, path = ''): { node: Node; path: string }[] {
  const below = (node.children ?? []).flatMap((child) => descend(child, joinPath(path, child.entry.name)));
  return [{ node, path }, ...below];
}

export const filesOf = (node: Node, path = '') =>
  descend(node, path).filter((found) => found.node.entry.kind === 'file');

/** The files that still lack their content or a preview. */
export const incomplete = (kept: Pick<Kept, 'stored'>, node: Node, path = '') =>
  filesOf(node, path).filter((file) => missingParts(kept, file.node.entry).length > 0);

export const bytesOf = (files: { node: Node }[]) =>
  files.reduce((sum, { node }) => sum + node.entry.bytes, 0);

export const keptName = ({ path, spaceName, root }: Tree) => (path ? root.entry.name : spaceName);
