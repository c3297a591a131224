import {
  attachmentUrl,
  contentUrl,
  hasPdfPreview,
  hasThumbnail,
  pdfPreviewUrl,
  previewDataUrl,
  thumbnailUrl,
  type Entry,
  type Space,
} from '../../api';
import { baseName, parentPath } from '../../lib/paths';
import { navigate, routes } from '../../lib/router';
import { prefersThumbnail, type FileTree, type Source } from './source';

export function spaceTree(space: Space, path: string): FileTree {
  return {
    path,
    contentUrl: (other) => contentUrl(space, other),
    pageUrl: (other, isFolder) =>
      isFolder ? routes.files(space, other) : routes.files(space, parentPath(other), baseName(other)),
    navigate,
  };
}

export function serverSource(space: Space, path: string, entry: Entry, version?: string): Source {
  const { name, bytes } = entry;
  return {
    name,
    bytes,
    url: contentUrl(space, path, version),
    thumbnailUrl:
      hasThumbnail(name) && prefersThumbnail(name, bytes)
        ? thumbnailUrl(space, path, version, 1600)
        : undefined,
    pdfUrl: hasPdfPreview(name) ? pdfPreviewUrl(space, path, version) : undefined,
    dataUrl: previewDataUrl(space, path, version),
    attachmentUrl: (message, attachment) => attachmentUrl(space, path, { version, message, attachment }),
    tree: spaceTree(space, path),
  };
}
