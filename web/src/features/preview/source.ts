// Where a preview gets its bytes: from the server, or from a copy on this device.
import { apiFetch } from '../../api/client';
import { fileType } from '../../lib/file-types';
import { t } from '../../lib/i18n';
import { extension } from '../../lib/paths';

/** Smaller images are shown as they are. */
const THUMBNAIL_FROM_BYTES = 1_000_000;
/** Most browsers cannot decode these. */
const CONVERTED_IMAGES = ['heic', 'heif', 'hif', 'tif', 'tiff'];

/** The space or link around a file. Its paths are decoded, relative to its root, and never contain "..". */
export interface FileTree {
  /** The path of the file that is shown. */
  path: string;
  /** The URL of a file's bytes. */
  contentUrl: (path: string) => string;
  /** The URL of the page that shows a file or folder. */
  pageUrl: (path: string, isFolder: boolean) => string;
  /** Goes to a `pageUrl` without loading the page again. */
  navigate?: (url: string) => void;
}

/** The URL of what the server makes of a file, or its copy on this device. */
export type Converted = string | Blob;

export interface Source {
  name: string;
  bytes: number;
  /** For <img>, <audio>, <video> and `fetch`. Never navigate to it or frame it. */
  url: string;
  /** The default is `url`. */
  downloadUrl?: string;
  /** A reduced picture, which is shown until the user zooms in or plays the video. See `prefersThumbnail`. */
  thumbnailUrl?: string;
  /** An Office file or a TIFF as a PDF. */
  pdfUrl?: Converted;
  /** A spreadsheet's cells, a mail file's messages, or a text's encoding. */
  dataUrl?: Converted;
  /** A mail's attachment, by the positions in its data. */
  attachmentUrl?: (message: number, attachment: number) => string;
  /** Set for a copy on this device. The Content-Security-Policy does not allow fetching its URL. */
  blob?: Blob;
  /** Without it, relative images and links in Markdown stay text. */
  tree?: FileTree;
  /** The viewer marks its matches, and opens at the first. Keep the same object between renders. */
  highlight?: RegExp;
}

/** Whether the viewer should start with the large thumbnail, if the server can make one. */
export function prefersThumbnail(name: string, bytes: number): boolean {
  const type = fileType(name);
  if (type === 'video' || CONVERTED_IMAGES.includes(extension(name))) return true;
  // A GIF would lose its animation, and an SVG its sharpness.
  return type === 'image' && bytes > THUMBNAIL_FROM_BYTES && !['gif', 'svg'].includes(extension(name));
}

/** Revoke the source's URL after use. */
export async function localSource(name: string, content: Blob): Promise<Source> {
  // A blob: URL has the app's origin, so its type must be one that no browser renders as a document.
  // An <img> needs the real type of an SVG; that gets a data: URL, which has no origin.
  const blob = content.slice(0, content.size, 'application/octet-stream');
  const url = extension(name) === 'svg' ? await dataUrl(blob, 'image/svg+xml') : URL.createObjectURL(blob);
  return { name, bytes: blob.size, url, blob };
}

function dataUrl(blob: Blob, type: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(reader.result as string);
    reader.onerror = () => reject(new Error(t('The copy on this device cannot be read.')));
    reader.readAsDataURL(blob.slice(0, blob.size, type));
  });
}

export async function readStart(
  source: Pick<Source, 'url' | 'blob' | 'bytes'>,
  bytes: number,
  signal: AbortSignal,
): Promise<Uint8Array> {
  if (source.bytes === 0) return new Uint8Array();
  const headers = { Range: `bytes=0-${bytes - 1}` };
  const start = source.blob?.slice(0, bytes) ?? (await apiFetch(source.url, { headers, signal }));
  return new Uint8Array(await start.arrayBuffer());
}
