import { useQuery } from '@tanstack/react-query';
import { ChevronDown } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import { spacesQuery } from '../../api';
import { formatBytes, formatDate } from '../../lib/format';
import { t } from '../../lib/i18n';
import { Button, displayName, Menu, MenuChoice, MenuItem, MenuSeparator, Name } from '../../ui';
import { placeName, type Place } from '../files/operations';
import { DatesDialog, FolderDialog, PersonDialog } from './FilterDialogs';
import { changeParams, hasFilters, NO_FILTERS, SIZES, startOfDay, type SearchParams } from './params';

const TYPES = [
  { value: 'folder', label: t('Folders') },
  { value: 'document', label: t('Documents') },
  { value: 'spreadsheet', label: t('Spreadsheets') },
  { value: 'presentation', label: t('Presentations') },
  { value: 'pdf', label: t('PDFs') },
  { value: 'text', label: t('Text files') },
  { value: 'mail', label: t('Emails') },
  { value: 'image', label: t('Images') },
  { value: 'video', label: t('Videos') },
  { value: 'audio', label: t('Audio files') },
  { value: 'archive', label: t('Archives') },
  { value: 'other', label: t('Other files') },
];
const PERIODS = [
  { value: 'today', label: t('Today') },
  { value: 'week', label: t('Last 7 days') },
  { value: 'month', label: t('Last 30 days') },
  { value: 'year', label: t('Last 12 months') },
];
const SIZE_OPTIONS = [...SIZES].map(([value, { min, max }]) => ({
  value,
  label: rangeLabel(min, max, formatBytes) ?? value,
}));

function rangeLabel(min: number | undefined, max: number | undefined, format: (value: number) => string) {
  if (min === undefined) return max === undefined ? undefined : t('Up to {end}', { end: format(max) });
  if (max === undefined) return t('From {start}', { start: format(min) });
  return t('{start} to {end}', { start: format(min), end: format(max) });
}

interface FilterProps {
  label: string;
  /** The name of the choice that sets no value. */
  none: string;
  value: string | undefined;
  /** The name of a value that is not among the options. */
  custom?: string;
  options: { value: string; label: string }[];
  onChange: (value: string | undefined) => void;
  /** A menu item that opens a dialog for other values. */
  children?: ReactNode;
}

function Filter({ label, none, value, custom, options, onChange, children }: FilterProps) {
  // The prefix keeps a value from the URL apart from the choice without a value.
  const key = (one: string | undefined) => `=${one ?? ''}`;
  const chosen = options.find((option) => option.value === value)?.label ?? custom ?? value;
  const trigger = (
    <Button
      className={chosen ? 'search-filter search-filter-set' : 'search-filter'}
      aria-label={chosen && `${label}: ${displayName(chosen)}`}
    >
      <Name>{chosen ?? label}</Name>
      <ChevronDown size={16} aria-hidden />
    </Button>
  );
  return (
    <Menu placement="bottom start" trigger={trigger}>
      <MenuChoice
        label={label}
        value={key(value ?? custom)}
        options={[{ value: undefined, label: none }, ...options].map((one) => ({
          value: key(one.value),
          label: one.label,
        }))}
        onChange={(one) => onChange(one.slice(1) || undefined)}
      />
      {children && <MenuSeparator />}
      {children}
    </Menu>
  );
}

export function Filters({ params }: { params: SearchParams }) {
  const [dialog, setDialog] = useState<'dates' | 'person' | 'folder'>();
  const close = () => setDialog(undefined);
  const spaces = (useQuery(spacesQuery).data ?? []).filter(({ kind }) => kind === 'folder');
  const placeAt = (id: string | undefined, path = ''): Place | undefined => {
    const space = spaces.find((one) => one.id === id);
    return space && { space, path };
  };
  const scope = placeAt(params.space, params.folder);
  const origin = placeAt(params.from_space, params.from_folder);
  const start = scope ?? origin ?? placeAt(spaces[0]?.id);
  const offers = !origin ? [] : origin.path ? [origin, { ...origin, path: '' }] : [origin];
  const searchEverywhere = () =>
    changeParams({
      space: undefined,
      folder: undefined,
      ...(!origin && { from_space: params.space, from_folder: params.folder }),
    });

  return (
    <div className="search-filters" role="group" aria-label={t('Filters')}>
      <Filter
        label={t('Location')}
        none={t('Everywhere')}
        value={params.space}
        custom={scope && placeName(scope)}
        options={[]}
        onChange={searchEverywhere}
      >
        {start && <MenuItem onAction={() => setDialog('folder')}>{t('Choose a folder')}</MenuItem>}
      </Filter>
      <Filter
        label={t('Type')}
        none={t('Any type')}
        value={params.type}
        options={TYPES}
        onChange={(type) => changeParams({ type })}
      />
      <Filter
        label={t('Modified')}
        none={t('Any time')}
        value={params.modified}
        custom={rangeLabel(startOfDay(params.since), startOfDay(params.until), formatDate)}
        options={PERIODS}
        onChange={(modified) => changeParams({ modified, since: undefined, until: undefined })}
      >
        <MenuItem onAction={() => setDialog('dates')}>{t('Choose dates')}</MenuItem>
      </Filter>
      <Filter
        label={t('Size')}
        none={t('Any size')}
        value={params.size}
        options={SIZE_OPTIONS}
        onChange={(size) => changeParams({ size })}
      />
      <Filter
        label={t('Person')}
        none={t('Any person')}
        value={params.person}
        options={[{ value: 'me', label: t('Last saved by me') }]}
        onChange={(person) => changeParams({ person })}
      >
        <MenuItem onAction={() => setDialog('person')}>{t('Choose a person')}</MenuItem>
      </Filter>
      <Filter
        label={t('Order')}
        none={t('Best match first')}
        value={params.order}
        options={[{ value: 'newest', label: t('Newest first') }]}
        onChange={(order) => changeParams({ order })}
      />
      {params.space ? (
        <Button variant="ghost" className="search-link" onPress={searchEverywhere}>
          {t('Search everywhere')}
        </Button>
      ) : (
        offers.map((place) => (
          <Button
            key={place.path}
            variant="ghost"
            className="search-link"
            onPress={() => changeParams({ space: place.space.id, folder: place.path || undefined })}
          >
            <Name>{t('Only in “{name}”', { name: placeName(place) })}</Name>
          </Button>
        ))
      )}
      {hasFilters(params) && (
        <Button variant="ghost" className="search-link" onPress={() => changeParams(NO_FILTERS)}>
          {t('Clear filters')}
        </Button>
      )}
      {dialog === 'dates' && <DatesDialog params={params} onClose={close} />}
      {dialog === 'person' && <PersonDialog params={params} onClose={close} />}
      {dialog === 'folder' && start && <FolderDialog spaces={spaces} start={start} onClose={close} />}
    </div>
  );
}
