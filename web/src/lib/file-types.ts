import { extension } from './paths';

const EXTENSIONS = {
  image: 'jpg jpeg png gif webp avif svg bmp ico heic heif tif tiff',
  video: 'mp4 m4v webm mov mkv avi ogv',
  audio: 'mp3 m4a aac ogg oga opus wav flac',
  pdf: 'pdf',
  markdown: 'md markdown',
  text: 'txt log rst tex',
  code: 'c cc cpp h hpp cs css go html htm ini java js jsx json kt php py rb rs sh sql swift toml ts tsx xml yaml yml',
  document: 'doc docx odt rtf pages epub',
  spreadsheet: 'xls xlsx ods csv tsv numbers',
  presentation: 'ppt pptx odp key',
  archive: 'zip tar gz tgz bz2 xz zst 7z rar iso dmg',
};

export type FileType = keyof typeof EXTENSIONS | 'other';

const TYPES = new Map(
  Object.entries(EXTENSIONS).flatMap(([type, list]) => list.split(' ').map((ext) => [ext, type as FileType])),
);

export function fileType(name: string): FileType {
  return TYPES.get(extension(name)) ?? 'other';
}

/** Whether the server makes thumbnails of this kind of file. */
export function hasThumbnail(name: string): boolean {
  return ['jpg', 'jpeg', 'png', 'gif', 'webp'].includes(extension(name));
}
