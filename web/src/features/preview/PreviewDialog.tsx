import type { Entry, Space } from '../../api';
import { isEditable } from './kind';
import { PreviewFrame, type FrameProps } from './PreviewFrame';
import { serverSource } from './server-source';
import { Viewer } from './Viewer';

interface Props extends Omit<FrameProps, 'entry' | 'downloadUrl' | 'children'> {
  space: Space;
  path: string;
  entry: Entry;
  /** An earlier version to show in place of the current one. */
  version?: string;
  highlight?: RegExp;
}

/** Shows a file of a space. `onEdit` is offered only for files that the editor may be able to open. */
export function PreviewDialog({ space, path, entry, version, highlight, onEdit, ...frame }: Props) {
  const source = { ...serverSource(space, path, entry, version), highlight };
  return (
    <PreviewFrame
      {...frame}
      entry={entry}
      downloadUrl={source.url}
      onEdit={version === undefined && isEditable(entry) ? onEdit : undefined}
    >
      <Viewer key={`${source.url} ${entry.version ?? ''}`} source={source} />
    </PreviewFrame>
  );
}
