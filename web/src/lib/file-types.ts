import { extension } from './paths';

const EXTENSIONS = {
  image: 'jpg jpeg jfif png gif webp avif svg bmp ico heic heif hif tif tiff',
  video: 'mp4 m4v webm mov mkv avi ogv 3gp wmv flv mpg mpeg m2ts',
  audio: 'mp3 m4a aac ogg oga opus wav flac',
  pdf: 'pdf',
  markdown: 'md markdown',
  text: 'txt log rst tex',
  code: 'c cc cpp h hpp cs css go html htm ini java js jsx json kt php py rb rs sh sql swift toml ts tsx xml yaml yml',
  document: 'doc docx docm dotx dotm odt ott wpd wps rtf pages epub',
  spreadsheet: 'xls xlsx xlsm xlsb xlt xltx xltm ods ots csv tsv numbers',
  presentation: 'ppt pptx pptm pps ppsx ppsm potx potm odp otp key',
  archive: 'zip tar gz tgz bz2 xz zst 7z rar iso dmg',
};

export type FileType = keyof typeof EXTENSIONS | 'other';

const TYPES = new Map(
  Object.entries(EXTENSIONS).flatMap(([type, list]) => list.split(' ').map((ext) => [ext, type as FileType])),
);

export function fileType(name: string): FileType {
  return TYPES.get(extension(name)) ?? 'other';
}
