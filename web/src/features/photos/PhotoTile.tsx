import { memo } from 'react';
import { hasThumbnail, thumbnailUrl } from '../../api';
import { fileType } from '../../lib/file-types';
import { formatDateTime } from '../../lib/format';
import { t } from '../../lib/i18n';
import { displayName, FileIcon, Name } from '../../ui';
import { Thumbnail } from '../files/Thumbnail';
import type { Photo } from './timeline';

interface PhotoTileProps {
  space: string;
  photo: Photo;
  left: number;
  top: number;
  size: number;
  isTabStop: boolean;
  onOpen: (photo: Photo) => void;
}

export const PhotoTile = memo(function PhotoTile(props: PhotoTileProps) {
  const { space, photo, left, top, size, isTabStop, onOpen } = props;
  const { id, name, version } = photo.entry;
  const values = { name: displayName(name), time: formatDateTime(photo.taken_ms) };
  const label = fileType(name) === 'video' ? t('{name}, video, {time}', values) : t('{name}, {time}', values);
  const fallback = (
    <span className="photo-fallback small muted">
      <FileIcon name={name} size={32} />
      <Name>{name}</Name>
    </span>
  );
  return (
    <button
      className="photo"
      data-id={id}
      style={{ left, top, width: size, height: size }}
      tabIndex={isTabStop ? 0 : -1}
      aria-label={label}
      title={label}
      onClick={() => onOpen(photo)}
    >
      {hasThumbnail(name) ? (
        <Thumbnail
          key={`${photo.path} ${version ?? ''}`}
          name={name}
          url={thumbnailUrl({ id: space }, photo.path, version)}
          fallback={fallback}
        />
      ) : (
        fallback
      )}
    </button>
  );
});
