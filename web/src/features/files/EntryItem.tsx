import type { HTMLAttributes, ReactNode } from 'react';
import type { Entry } from '../../api/types';
import { formatBytes, formatDateTime, formatWhen } from '../../lib/format';
import { t } from '../../lib/i18n';
import { FileIcon } from '../../ui/FileIcon';
import { displayName, Name } from '../../ui/Name';
import { Thumbnail } from './Thumbnail';
import './files.css';

interface EntryItemProps extends HTMLAttributes<HTMLDivElement> {
  name: string;
  kind: Entry['kind'];
  href: string;
  isTile: boolean;
  /** The parent is a `grid` that holds the focus. Otherwise it is a `list`, and the link is a tab stop. */
  isInGrid?: boolean;
  bytes?: number;
  modifiedMs?: number;
  /** What a folder contains, at any depth. */
  totals?: { files: number; folders: number };
  thumbnail?: string;
  /** Shown before the picture. */
  check?: ReactNode;
  /** Shown after the name. */
  badges?: ReactNode;
  /** The last column. */
  action?: ReactNode;
}

/** The look of a row or tile. It needs no space or session. Its parent sets its height. */
export function EntryItem({
  name,
  kind,
  href,
  isTile,
  isInGrid = false,
  bytes,
  modifiedMs,
  totals,
  thumbnail,
  check,
  badges,
  action,
  ...props
}: EntryItemProps) {
  const cell = isInGrid ? 'gridcell' : undefined;
  const icon = <FileIcon name={name} kind={kind} size={isTile ? 56 : 24} />;
  return (
    <div
      role={isInGrid ? 'row' : 'listitem'}
      className={isTile ? 'entry-item entry-tile' : 'entry-item entry-row'}
      aria-label={displayName(name)}
      {...props}
    >
      <div className="entry-check" data-part="check" aria-hidden>
        {check}
      </div>
      <div className="entry-picture" aria-hidden>
        {thumbnail ? <Thumbnail key={thumbnail} name={name} url={thumbnail} fallback={icon} /> : icon}
      </div>
      <div role={cell} className="entry-name">
        <a href={href} data-part="name" tabIndex={isInGrid ? -1 : undefined} draggable={false}>
          <Name>{name}</Name>
        </a>
        {badges}
      </div>
      <div
        role={cell}
        className="entry-modified"
        title={modifiedMs === undefined ? undefined : formatDateTime(modifiedMs)}
      >
        {modifiedMs !== undefined && formatWhen(modifiedMs)}
      </div>
      <div
        role={cell}
        className="entry-items"
        title={
          totals &&
          t(
            '{files, plural, one {# file} other {# files}} and {folders, plural, one {# folder} other {# folders}}',
            totals,
          )
        }
      >
        {totals &&
          t('{count, plural, one {# item} other {# items}}', { count: totals.files + totals.folders })}
      </div>
      <div role={cell} className="entry-size" data-empty={t('Folder')}>
        {bytes !== undefined && formatBytes(bytes)}
      </div>
      <div role={cell} className="entry-more">
        {action}
      </div>
    </div>
  );
}
