// Chooses a preview from a file's name.
import { fileType } from '../../lib/file-types';
import { extension } from '../../lib/paths';

export type PreviewKind = 'image' | 'pdf' | 'markdown' | 'audio' | 'video' | 'text' | 'none';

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
      return ['csv', 'tsv'].includes(extension(name)) ? 'text' : 'none';
    case 'document':
    case 'presentation':
    case 'archive':
      return 'none';
  }
}
