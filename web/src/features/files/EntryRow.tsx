import { Ellipsis, Lock } from 'lucide-react';
import { memo } from 'react';
import { thumbnailUrl, type Entry, type Space } from '../../api';
import { hasThumbnail } from '../../lib/file-types';
import { formatBytes, formatCount, formatDateTime, formatWhen } from '../../lib/format';
import { joinPath } from '../../lib/paths';
import { routes } from '../../lib/router';
import { Badge, CheckboxBox, displayName, FileIcon, Name } from '../../ui';
import { isConflictedCopy } from './conflicts';
import { dropTarget } from './drag';
import { hasSize, itemCount } from './order';
import { Thumbnail } from './Thumbnail';

function Picture({
  space,
  path,
  entry,
  isTile,
}: {
  space: Space;
  path: string;
  entry: Entry;
  isTile: boolean;
}) {
  const url =
    isTile && entry.kind === 'file' && hasThumbnail(entry.name) && thumbnailUrl(space, path, entry.version);
  const icon = <FileIcon name={entry.name} kind={entry.kind} size={isTile ? 56 : 24} />;
  return url ? <Thumbnail key={url} url={url} fallback={icon} /> : icon;
}

interface EntryRowProps {
  space: Space;
  folder: string;
  entry: Entry;
  index: number;
  isTile: boolean;
  isSelected: boolean;
  isFocused: boolean;
  isDraggable: boolean;
}

/** A row or tile. EntryGrid handles its clicks, and tells the parts by `data-part`. */
export const EntryRow = memo(function EntryRow(props: EntryRowProps) {
  const { space, folder, entry, index, isTile, isSelected, isFocused, isDraggable } = props;
  const path = joinPath(folder, entry.name);
  const isFolder = entry.kind === 'folder';
  const hasTotals = isFolder && hasSize(entry);
  const modified = entry.modified_ms;
  return (
    <div
      role="row"
      id={`entry-${index}`}
      className={isTile ? 'entry-item entry-tile' : 'entry-item entry-row'}
      aria-label={displayName(entry.name)}
      aria-rowindex={index + 1}
      aria-selected={isSelected}
      data-index={index}
      data-focused={isFocused || undefined}
      draggable={isDraggable}
      {...(isFolder && dropTarget({ space, path }))}
    >
      <div className="entry-check" data-part="check" aria-hidden>
        <CheckboxBox checked={isSelected} />
      </div>
      <div className="entry-picture" aria-hidden>
        <Picture space={space} path={path} entry={entry} isTile={isTile} />
      </div>
      <div role="gridcell" className="entry-name">
        <a href={routes.entry(space, path, entry)} data-part="name" tabIndex={-1} draggable={false}>
          <Name>{entry.name}</Name>
        </a>
        {isConflictedCopy(entry) && (
          <span data-part="conflict" className="entry-conflict">
            <Badge tone="warning">Conflict</Badge>
          </span>
        )}
        {entry.lock && (
          <span data-part="lock" className="badge entry-lock">
            <Lock size={12} aria-hidden />
            <Name>{`Locked by ${entry.lock.user}`}</Name>
          </span>
        )}
      </div>
      <div
        role="gridcell"
        className="entry-modified"
        title={modified === undefined ? undefined : formatDateTime(modified)}
      >
        {modified !== undefined && formatWhen(modified)}
      </div>
      <div
        role="gridcell"
        className="entry-items"
        title={
          hasTotals
            ? `${formatCount(entry.files ?? 0, 'file')} and ${formatCount(entry.folders ?? 0, 'folder')}`
            : undefined
        }
      >
        {hasTotals && formatCount(itemCount(entry), 'item')}
      </div>
      <div role="gridcell" className="entry-size">
        {hasSize(entry) && formatBytes(entry.bytes)}
      </div>
      <div role="gridcell" className="entry-more">
        <button
          className="button button-ghost button-icon"
          data-part="menu"
          tabIndex={-1}
          aria-label="Actions"
          aria-haspopup="menu"
        >
          <Ellipsis size={18} aria-hidden />
        </button>
      </div>
    </div>
  );
});
