import { useQuery } from '@tanstack/react-query';
import type { Entry } from '../../api';
import { DetailsPanel } from '../../app/lazy';
import { joinPath } from '../../lib/paths';
import { entryQuery } from './listing';
import { placeName, type Place } from './operations';

interface FolderDetailsProps {
  place: Place;
  folderId: string;
  /** The selected entry. Without one, the panel shows the folder. */
  entry: Entry | undefined;
  tab: 'comments' | undefined;
  onClose: () => void;
}

/** The details panel beside the list. */
export function FolderDetails({ place, folderId, entry, tab, onClose }: FolderDetailsProps) {
  const { space, path } = place;
  const lookup = useQuery({ ...entryQuery(space.id, path), enabled: !entry && path !== '' });
  const folder: Entry = lookup.data ?? { id: folderId, name: placeName(place), kind: 'folder', bytes: 0 };
  return (
    <DetailsPanel
      space={space}
      path={entry ? joinPath(path, entry.name) : path}
      entry={entry ?? folder}
      tab={tab}
      onClose={onClose}
    />
  );
}
