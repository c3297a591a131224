import { BASE } from '../lib/base';
import { queryString } from '../lib/query-string';
import type { Space } from './types';

export function contentUrl(space: Pick<Space, 'id'>, path: string, version?: string): string {
  return `${BASE}/api/v1/content${queryString({ space: space.id, path, version })}`;
}

export function thumbnailUrl(space: Pick<Space, 'id'>, path: string, version?: string, size?: 1600): string {
  return `${BASE}/api/v1/thumbnail${queryString({ space: space.id, path, version, size })}`;
}

/** An Office file or a TIFF as a PDF. */
export function pdfPreviewUrl(space: Pick<Space, 'id'>, path: string, version?: string): string {
  return `${BASE}/api/v1/preview${queryString({ space: space.id, path, version })}`;
}

/** A spreadsheet's cells, a mail file's messages, or a text's encoding. */
export function previewDataUrl(space: Pick<Space, 'id'>, path: string, version?: string): string {
  // Browsers keep a version's data for a week. The server ignores `revision`; raise it when the data changes.
  return `${BASE}/api/v1/preview/data${queryString({ space: space.id, path, version, revision: 3 })}`;
}

export function attachmentUrl(
  space: Pick<Space, 'id'>,
  path: string,
  which: { version?: string; message: number; attachment: number },
): string {
  return `${BASE}/api/v1/preview/attachment${queryString({ space: space.id, path, ...which })}`;
}

/** A ZIP of the folder `path`, or of only those of its children that are named. */
export function zipUrl(space: Pick<Space, 'id'>, path: string, names?: string[]): string {
  return `${BASE}/api/v1/zip${queryString({ space: space.id, path, name: names })}`;
}

/** A file, or a folder as a ZIP, of a space on a legal hold at an earlier time. */
export function heldUrl(
  route: 'content' | 'zip',
  item: { space: string; at_ms: number; id?: string },
): string {
  return `${BASE}/api/v1/holds/${route}${queryString(item)}`;
}

/** Hands a URL to the browser's download manager. */
export function startDownload(url: string, name = ''): void {
  const link = document.createElement('a');
  link.href = url;
  link.download = name;
  link.click();
}
