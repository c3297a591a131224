import { useQuery } from '@tanstack/react-query';
import { Link } from 'react-aria-components';
import {
  hasThumbnail,
  ownerLabel,
  spaceName,
  spacesQuery,
  thumbnailUrl,
  type Schemas,
  type Space,
} from '../../api';
import { formatWhen } from '../../lib/format';
import { t } from '../../lib/i18n';
import { joinPath, parentPath } from '../../lib/paths';
import { routes } from '../../lib/router';
import { FileIcon, Name } from '../../ui';
import { Thumbnail } from '../files/Thumbnail';

export type HomeItem = Schemas['HomeItem'];

/** The id of the root of a whole space, which no address can use. */
const ROOT_ID = '0';

/** Who shared the item, or else the folder that it is in. */
function origin({ path, shared_by: by }: HomeItem, space: Space | undefined): string {
  if (by) return t('Shared by {name}', { name: by.display_name });
  if (!space) return parentPath(path);
  if (space.shared && (space.kind === 'file' || !path))
    return t('Shared by {name}', { name: ownerLabel(space.owner) });
  return joinPath(spaceName(space), parentPath(path));
}

export function ItemLink({ item, isTile }: { item: HomeItem; isTile: boolean }) {
  const { entry, path } = item;
  const place = { id: item.space };
  const space = useQuery(spacesQuery).data?.find(({ id }) => id === item.space);
  const isRoot = entry.id === ROOT_ID;
  const icon = <FileIcon name={entry.name} kind={entry.kind} size={isTile ? 48 : 24} />;
  const url = entry.kind === 'file' && hasThumbnail(entry.name) && thumbnailUrl(place, path, entry.version);
  const where = origin(item, space);
  const when = item.at_ms === undefined ? '' : formatWhen(item.at_ms);
  return (
    <Link
      className={`grow home-item ${isTile ? 'home-tile' : ''}`}
      href={isRoot ? routes.files(place) : routes.entry(place, path, entry)}
    >
      <span className="home-picture">
        {url ? <Thumbnail key={url} name={entry.name} url={url} fallback={icon} /> : icon}
      </span>
      <span className="grow">
        <Name className="home-name">{isRoot && space ? spaceName(space) : entry.name}</Name>
        <Name className="small muted">{isTile ? where : [where, when].filter(Boolean).join(' · ')}</Name>
        {isTile && <Name className="small muted">{when}</Name>}
      </span>
    </Link>
  );
}
