import { Ellipsis, Link2, Lock, MessageSquare, Star, Users } from 'lucide-react';
import { memo, type ReactNode } from 'react';
import { hasThumbnail, thumbnailUrl, type Entry, type Space } from '../../api';
import { formatNumber } from '../../lib/format';
import { t } from '../../lib/i18n';
import { joinPath } from '../../lib/paths';
import { routes } from '../../lib/router';
import { Badge, CheckboxBox, Name } from '../../ui';
import { isConflictedCopy } from './conflicts';
import { dropTarget } from './drag';
import { EntryItem } from './EntryItem';
import type { Marks } from './marks';
import { hasSize } from './order';
import { isReadOnly } from './restricted';

function Mark({ label, part, children }: { label: string; part?: string; children: ReactNode }) {
  return (
    <span className="entry-mark" role="img" aria-label={label} title={label} data-part={part}>
      {children}
    </span>
  );
}

function EntryMarks({ id, entry, marks }: { id: string; entry: Entry; marks: Marks }) {
  const isFavourite = marks.favourites.has(entry.id);
  // Shares and links of the folders above do not open a restricted folder.
  const isShared = marks.shared.has(entry.name) || (marks.allShared && !entry.restricted);
  const hasLink = marks.linked.has(entry.name);
  const isLinked = hasLink || (marks.allLinked && !entry.restricted);
  const count = marks.comments.get(entry.name) ?? 0;
  if (!entry.restricted && !isFavourite && !isShared && !isLinked && count === 0) return null;
  return (
    <span id={id} className="entry-marks">
      {entry.restricted && (
        <Mark label={entry.restricted === 'closed' ? t('Restricted: you have no access') : t('Restricted')}>
          <Lock size={14} aria-hidden />
        </Mark>
      )}
      {isFavourite && (
        <Mark label={t('Favourite')}>
          <Star size={14} fill="currentColor" aria-hidden />
        </Mark>
      )}
      {isShared && (
        <Mark label={t('Shared')}>
          <Users size={14} aria-hidden />
        </Mark>
      )}
      {isLinked && (
        <Mark label={hasLink ? t('Has a public link') : t('In a folder with a public link')}>
          <Link2 size={14} aria-hidden />
        </Mark>
      )}
      {count > 0 && (
        <Mark label={t('{count, plural, one {# comment} other {# comments}}', { count })} part="comments">
          <MessageSquare size={14} aria-hidden />
          {formatNumber(count)}
        </Mark>
      )}
    </span>
  );
}

interface EntryRowProps {
  space: Space;
  folder: string;
  entry: Entry;
  marks: Marks;
  index: number;
  isTile: boolean;
  isSelected: boolean;
  isFocused: boolean;
  isDraggable: boolean;
}

/** A row or tile. EntryGrid handles its clicks, and tells the parts by `data-part`. */
export const EntryRow = memo(function EntryRow(props: EntryRowProps) {
  const { space, folder, entry, marks, index, isTile, isSelected, isFocused, isDraggable } = props;
  const path = joinPath(folder, entry.name);
  const isFolder = entry.kind === 'folder';
  const marksId = `entry-marks-${index}`;
  return (
    <EntryItem
      isInGrid
      isTile={isTile}
      name={entry.name}
      kind={entry.kind}
      href={routes.entry(space, path, entry)}
      bytes={hasSize(entry) ? entry.bytes : undefined}
      modifiedMs={entry.modified_ms}
      totals={
        isFolder && hasSize(entry) ? { files: entry.files ?? 0, folders: entry.folders ?? 0 } : undefined
      }
      thumbnail={!isFolder && hasThumbnail(entry.name) ? thumbnailUrl(space, path, entry.version) : undefined}
      id={`entry-${index}`}
      aria-rowindex={index + 1}
      aria-selected={isSelected}
      aria-describedby={isFocused ? marksId : undefined}
      data-index={index}
      data-focused={isFocused || undefined}
      draggable={isDraggable && !isReadOnly(entry)}
      {...(isFolder && !isReadOnly(entry) && dropTarget({ space, path }))}
      check={<CheckboxBox checked={isSelected} />}
      badges={
        <>
          <EntryMarks id={marksId} entry={entry} marks={marks} />
          {isConflictedCopy(entry) && (
            <span data-part="conflict" className="entry-conflict">
              <Badge tone="warning">{t('Conflict')}</Badge>
            </span>
          )}
          {entry.lock && (
            <span data-part="lock" className="badge entry-lock">
              <Lock size={12} aria-hidden />
              <Name>{t('Locked by {user}', { user: entry.lock.user })}</Name>
            </span>
          )}
        </>
      }
      action={
        <button
          className="button button-ghost button-icon"
          data-part="menu"
          tabIndex={-1}
          aria-label={t('Actions')}
          aria-haspopup="menu"
        >
          <Ellipsis size={18} aria-hidden />
        </button>
      }
    />
  );
});
