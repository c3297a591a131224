import { Ellipsis } from 'lucide-react';
import { Link } from 'react-aria-components';
import { hasThumbnail, thumbnailUrl, type Space } from '../../api';
import { formatBytes, formatDateTime, formatWhen } from '../../lib/format';
import { t } from '../../lib/i18n';
import { parentPath } from '../../lib/paths';
import { routes } from '../../lib/router';
import { displayName, FileIcon, IconButton, Name } from '../../ui';
import type { MenuRequest } from '../files/EntryGrid';
import { hasSize } from '../files/order';
import { Thumbnail } from '../files/Thumbnail';
import { locationOf, Passage } from './parts';
import type { Result } from './results';

interface ResultRowProps {
  result: Result;
  space: Space | undefined;
  onOpen: () => void;
  /** Absent if the result has no actions. */
  onMenu?: (request: MenuRequest) => void;
}

export function ResultRow({ result, space, onOpen, onMenu }: ResultRowProps) {
  const { entry, path, passage } = result;
  const at = { id: result.space };
  const folder = parentPath(path);
  const icon = <FileIcon name={entry.name} kind={entry.kind} size={28} />;
  const thumbnail =
    entry.kind === 'file' && hasThumbnail(entry.name) ? thumbnailUrl(at, path, entry.version) : undefined;
  return (
    <li
      className="search-result"
      data-result={entry.id}
      aria-label={displayName(entry.name)}
      onContextMenu={(event) => {
        if (!onMenu) return;
        event.preventDefault();
        onMenu({ entries: [entry], x: event.clientX, y: event.clientY, alignEnd: false });
      }}
    >
      <div className="search-picture" aria-hidden>
        {thumbnail ? <Thumbnail key={thumbnail} name={entry.name} url={thumbnail} fallback={icon} /> : icon}
      </div>
      <div className="grow">
        <a
          className="search-name"
          href={routes.entry(at, path, entry)}
          onClick={(event) => {
            if (event.ctrlKey || event.metaKey || event.shiftKey || event.altKey) return;
            event.preventDefault();
            onOpen();
          }}
        >
          <Name>{entry.name}</Name>
        </a>
        <div className="search-facts small muted">
          <Link className="search-location" href={routes.files(at, folder)}>
            <Name>{locationOf(result, space)}</Name>
          </Link>
          {entry.modified_ms !== undefined && (
            <span title={formatDateTime(entry.modified_ms)}>{formatWhen(entry.modified_ms)}</span>
          )}
          {hasSize(entry) && <span>{formatBytes(entry.bytes)}</span>}
          {result.is_near && <span>{t('Near match')}</span>}
        </div>
        <Passage parts={passage} />
      </div>
      {onMenu && (
        <IconButton
          label={t('Actions')}
          icon={Ellipsis}
          className="search-more"
          aria-haspopup="menu"
          onPress={({ target }) => {
            const { right, bottom } = target.getBoundingClientRect();
            onMenu({ entries: [entry], x: right, y: bottom, alignEnd: true });
          }}
        />
      )}
    </li>
  );
}
