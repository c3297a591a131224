import type { Entry, Space } from '../../api';
import { PreviewFrame, type FrameProps } from './PreviewFrame';
import { serverSource } from './source';
import { Viewer } from './Viewer';

interface Props extends Pick<FrameProps, 'onClose' | 'onPrevious' | 'onNext' | 'actions'> {
  space: Space;
  path: string;
  entry: Entry;
  /** An earlier version to show in place of the current one. */
  version?: string;
}

export function PreviewDialog({ space, path, entry, version, ...frame }: Props) {
  const source = serverSource(space, path, entry, version);
  return (
    <PreviewFrame {...frame} entry={entry} downloadUrl={source.url}>
      <Viewer key={`${source.url} ${entry.version ?? ''}`} source={source} />
    </PreviewFrame>
  );
}
