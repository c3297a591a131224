import { ChevronRight, Ellipsis, Folder } from 'lucide-react';
import { Link } from 'react-aria-components';
import { useIsPhone } from '../../lib/hooks';
import { t } from '../../lib/i18n';
import { routes } from '../../lib/router';
import { IconButton, Menu, MenuItem, Name } from '../../ui';
import { dropTarget } from './drag';
import { placeName, type Place } from './operations';

export function Breadcrumbs({ place }: { place: Place }) {
  const names = place.path ? place.path.split('/') : [];
  const parents = names.map((_, depth) => ({ space: place.space, path: names.slice(0, depth).join('/') }));
  const hidden = parents.splice(0, Math.max(0, parents.length - (useIsPhone() ? 1 : 3)));
  const separator = <ChevronRight size={16} aria-hidden />;
  return (
    <nav className="breadcrumbs" aria-label={t('Breadcrumbs')}>
      <ol>
        {hidden.length > 0 && (
          <li className="breadcrumbs-more">
            <Menu
              placement="bottom start"
              trigger={<IconButton label={t('Parent folders')} icon={Ellipsis} />}
            >
              {hidden.map((parent) => (
                <MenuItem key={parent.path} icon={Folder} href={routes.files(parent.space, parent.path)}>
                  {placeName(parent)}
                </MenuItem>
              ))}
            </Menu>
            {separator}
          </li>
        )}
        {parents.map((parent) => (
          <li key={parent.path} {...dropTarget(parent)}>
            <Link href={routes.files(parent.space, parent.path)}>
              <Name>{placeName(parent)}</Name>
            </Link>
            {separator}
          </li>
        ))}
        <li aria-current="page">
          <h1>
            <Name>{placeName(place)}</Name>
          </h1>
        </li>
      </ol>
    </nav>
  );
}
