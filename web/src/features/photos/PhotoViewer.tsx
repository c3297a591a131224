import { Suspense, useEffect, useState } from 'react';
import type { Space } from '../../api';
import { FilePreview } from '../files/FolderPreview';
import { useActions } from '../search/useActions';
import { closeViewer, showInViewer } from './address';
import type { Photo, Timeline } from './timeline';

/** The viewer, with the timeline's other photos before and after it. */
export function PhotoViewer({ space, timeline, id }: { space: Space; timeline: Timeline; id: string }) {
  const actions = useActions();
  const { photos } = timeline;
  const index = photos.findIndex(({ entry }) => entry.id === id);
  const found = photos[index];
  const [latest, setLatest] = useState(found);
  if (found && found !== latest) setLatest(found);
  // A renamed photo can be missing until the index has caught up. It stays in the viewer.
  const photo = found ?? (latest?.entry.id === id ? latest : undefined);
  const isUnknown = !photo;
  useEffect(() => {
    if (isUnknown) closeViewer();
  }, [isUnknown]);
  if (!photo) return null;

  const { path, entry } = photo;
  const target = { space: photo.can_edit ? space : { ...space, role: 'viewer' as const }, path, entry };
  const show = (other?: Photo) => other && found && (() => showInViewer(other));
  return (
    <Suspense>
      <FilePreview
        {...target}
        onClose={closeViewer}
        onPrevious={show(photos[index - 1])}
        onNext={show(photos[index + 1])}
        onCommand={(command) => actions.run(command, target)}
      />
      {actions.overlays}
    </Suspense>
  );
}
