import { useQuery } from '@tanstack/react-query';
import { useCallback, useState } from 'react';
import { flushSync } from 'react-dom';
import { spaceName, spacesQuery, type Space } from '../../api';
import { usePageTitle } from '../../lib/hooks';
import { t } from '../../lib/i18n';
import { navigate, routes, useLocation } from '../../lib/router';
import { displayName, Select } from '../../ui';
import { readAddress, setMonth } from './address';
import { Gallery } from './Gallery';
import { MonthPicker } from './MonthPicker';
import './photos.css';

/** Offers the spaces, after the folder if the page shows only one. */
function SpaceSelect({ space, path }: { space: Space; path: string }) {
  const spaces = useQuery(spacesQuery).data?.filter(({ kind }) => kind === 'folder') ?? [];
  const options = spaces.map((one) => ({ value: routes.photos(one), label: displayName(spaceName(one)) }));
  const value = routes.photos(space, path);
  if (path) options.unshift({ value, label: displayName(`${spaceName(space)}/${path}`) });
  return <Select label={t('Space')} hideLabel value={value} options={options} onChange={navigate} />;
}

export function PhotosPage({ space }: { space: Space }) {
  const { path, month, viewed } = readAddress(useLocation());
  usePageTitle(t('Photos'));
  // Scrolling changes `shown.month` with the address. Any other change of the month, such as Back, is a jump.
  const [shown, setShown] = useState({ month, jumps: 0 });
  if (shown.month !== month) setShown({ month, jumps: shown.jumps + 1 });
  const onScrolledTo = useCallback((month: number | undefined) => {
    flushSync(() => {
      setShown(({ jumps }) => ({ month, jumps }));
      setMonth(month, { replace: true, state: history.state });
    });
  }, []);
  function jump(chosen: number | undefined) {
    if (chosen === month) setShown({ month, jumps: shown.jumps + 1 });
    else setMonth(chosen);
  }

  return (
    <div className="photos-page">
      <div className="photos-header">
        <h1>{t('Photos')}</h1>
        <SpaceSelect space={space} path={path} />
        <MonthPicker scope={{ space: space.id, path }} month={month} onChoose={jump} />
      </div>
      <Gallery
        key={`${shown.jumps} ${path}`}
        space={space}
        path={path}
        month={month}
        viewed={viewed}
        onMonth={onScrolledTo}
      />
    </div>
  );
}
