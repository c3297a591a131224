import {
  File,
  FileArchive,
  FileCode,
  FileImage,
  FileMusic,
  FilePlay,
  FileSpreadsheet,
  FileText,
  Folder,
  Presentation,
  type LucideIcon,
} from 'lucide-react';
import type { EntryKind } from '../api/types';
import { fileType, type FileType } from '../lib/file-types';

const LOOKS: Record<FileType | 'folder', [icon: LucideIcon, colorToken: string]> = {
  folder: [Folder, 'accent'],
  image: [FileImage, 'hue-violet'],
  video: [FilePlay, 'hue-pink'],
  audio: [FileMusic, 'hue-pink'],
  pdf: [FileText, 'hue-red'],
  markdown: [FileText, 'muted'],
  text: [FileText, 'muted'],
  code: [FileCode, 'hue-blue'],
  document: [FileText, 'hue-blue'],
  spreadsheet: [FileSpreadsheet, 'hue-green'],
  presentation: [Presentation, 'hue-orange'],
  archive: [FileArchive, 'hue-orange'],
  other: [File, 'muted'],
};

export function FileIcon({
  name,
  kind = 'file',
  size = 24,
}: {
  name: string;
  kind?: EntryKind;
  size?: number;
}) {
  const [Icon, color] = LOOKS[kind === 'folder' ? 'folder' : fileType(name)];
  const style = { color: `var(--${color})`, strokeWidth: size > 32 ? 1 : 1.5 };
  return <Icon className="file-icon" size={size} style={style} aria-hidden />;
}
