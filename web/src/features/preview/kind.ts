// Chooses a preview from a file's name.
import { fileType } from '../../lib/file-types';
import { extension } from '../../lib/paths';

export type PreviewKind = 'image' | 'pdf' | 'markdown' | 'table' | 'audio' | 'video' | 'text' | 'none';

/** An unknown extension counts as text until the content shows otherwise. */
export function previewKind(name: string): PreviewKind {
  const type = fileType(name);
  switch (type) {
    case 'image':
    case 'pdf':
    case 'markdown':
    case 'audio':
    case 'video':
      return type;
    case 'text':
    case 'code':
    case 'other':
      return 'text';
    case 'spreadsheet':
      return ['csv', 'tsv'].includes(extension(name)) ? 'table' : 'none';
    case 'document':
    case 'presentation':
    case 'archive':
      return 'none';
  }
}

export const SHEETS = ['xlsx', 'xlsm', 'xltx', 'xltm', 'xls', 'xlt', 'xlsb', 'ods', 'ots'];
export const MAIL = ['eml', 'mbox', 'msg'];

/** Whether the viewer shows the file from the server's `dataUrl`. */
export const hasDataView = (name: string) => [...SHEETS, ...MAIL].includes(extension(name));

/** A text area gets slow with more. */
export const EDITABLE_BYTES = 1_000_000;
/** Rendering more Markdown than this would freeze the page for seconds, so it is shown as text. */
export const MARKDOWN_BYTES = 200_000;

/** Whether to offer the editor, which also checks the content. */
export function isEditable({ name, bytes }: { name: string; bytes: number }): boolean {
  return bytes <= EDITABLE_BYTES && ['text', 'markdown', 'table'].includes(previewKind(name));
}
