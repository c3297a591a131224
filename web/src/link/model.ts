// The data of a link page, as gateway/api/web/src/links/model.rs writes it. URLs are encoded and have the base path.

export interface LinkFacts {
  url: string;
  title: string;
  owner: string;
  is_folder: boolean;
  expires_ms: number | null;
  downloads_left: number | null;
  /** If false, every request for content uses up a download. */
  previews: boolean;
}

export interface LinkEntry {
  name: string;
  kind: 'file' | 'folder';
  /** A folder's page, or a file's download. */
  url: string;
  bytes: number | null;
  modified_ms: number | null;
  has_thumbnail: boolean;
  /** Whether `?pdf` gives the file as a PDF. Older gateways leave it out. */
  has_pdf?: boolean;
}

interface Common {
  link: LinkFacts;
  name: string;
  url: string;
  /** From the link's folder down. */
  parents: { name: string; url: string }[];
}

export interface FolderModel extends Common {
  page: 'folder';
  entries: LinkEntry[];
  is_gallery: boolean;
  next_url: string | null;
}

export interface FileModel extends Common {
  page: 'file';
  file: LinkEntry;
  previous: LinkEntry | null;
  next: LinkEntry | null;
}

export interface UploadModel extends Common {
  page: 'upload';
  file_bytes_max: number | null;
  bytes_left: number | null;
  received: string[];
  refusal: string | null;
}

export type Model = FolderModel | FileModel | UploadModel;

export const pageOf = ({ kind, url }: LinkEntry) => (kind === 'file' ? `${url}?view` : url);

export const urlBelow = (linkUrl: string, path: string) =>
  `${linkUrl}/${path.split('/').map(encodeURIComponent).join('/')}`;
