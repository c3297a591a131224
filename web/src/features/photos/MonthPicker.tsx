import { useQuery } from '@tanstack/react-query';
import { CalendarDays } from 'lucide-react';
import { useState } from 'react';
import { DialogTrigger, Popover } from 'react-aria-components';
import { useBack } from '../../lib/back';
import { t } from '../../lib/i18n';
import { Button, ErrorNotice, Select, Skeleton } from '../../ui';
import { formatMonthName, formatShortMonth, yearOf } from './months';
import { fetchPhotos, type Scope } from './timeline';

interface MonthPickerProps {
  scope: Scope;
  /** Undefined stands for the newest photos. */
  month: number | undefined;
  onChoose: (month: number | undefined) => void;
}

function Months({ scope, month: current, onChoose }: MonthPickerProps) {
  const { data, error } = useQuery({
    queryKey: ['photos', scope.space, scope.path, 'range'],
    queryFn: ({ signal }) =>
      Promise.all(
        (['oldest', 'newest'] as const).map(
          async (order) => (await fetchPhotos(scope, { order, limit: 1 }, signal)).photos[0]?.month,
        ),
      ),
  });
  const [chosenYear, setYear] = useState(current === undefined ? Infinity : yearOf(current));
  if (!data) return error ? <ErrorNotice error={error} /> : <Skeleton rows={4} />;
  const [oldest, newest] = data;
  if (oldest === undefined || newest === undefined) return <p className="muted">{t('No photos yet')}</p>;

  const year = Math.max(yearOf(oldest), Math.min(yearOf(newest), chosenYear));
  const years = Array.from({ length: yearOf(newest) - yearOf(oldest) + 1 }, (_, age) => yearOf(newest) - age);
  return (
    <>
      <Select
        label={t('Year')}
        hideLabel
        value={String(year)}
        options={years.map(String).map((value) => ({ value, label: value }))}
        onChange={(value) => setYear(Number(value))}
      />
      <div className="month-choices">
        {Array.from({ length: 12 }, (_, index) => year * 12 + index).map((month) => (
          <Button
            key={month % 12}
            variant={month === current ? 'primary' : 'ghost'}
            aria-current={month === current}
            isDisabled={month < oldest || month > newest}
            onPress={() => onChoose(month)}
          >
            {formatMonthName(month)}
          </Button>
        ))}
      </div>
      <Button onPress={() => onChoose(undefined)}>{t('Newest')}</Button>
    </>
  );
}

/** Shows the month that is on screen, and jumps to another. */
export function MonthPicker({ scope, month, onChoose }: MonthPickerProps) {
  const [isOpen, setIsOpen] = useState(false);
  useBack(() => setIsOpen(false), isOpen);
  return (
    <DialogTrigger isOpen={isOpen} onOpenChange={setIsOpen}>
      <Button icon={CalendarDays}>
        <span className="visually-hidden">{t('Jump to month')} </span>
        {month === undefined ? t('Newest') : formatShortMonth(month)}
      </Button>
      <Popover className="popover month-picker" placement="bottom end" offset={4}>
        <Months
          scope={scope}
          month={month}
          onChoose={(chosen) => {
            setIsOpen(false);
            onChoose(chosen);
          }}
        />
      </Popover>
    </DialogTrigger>
  );
}
