import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { formatDateTime } from '../../lib/format';
import { t } from '../../lib/i18n';
import { ErrorNotice, Select } from '../../ui';
import { changesQuery, DAY_MS, HOUR_MS, type AuthorFilter, type Timeline } from './changes';

/** More bars would be too narrow to tap on a phone. */
const BARS = 24;

const RANGES = [
  { value: 'hour', label: t('Last hour') },
  { value: 'day', label: t('Last 24 hours') },
  { value: 'period', label: t('Whole period') },
] as const;

type Range = (typeof RANGES)[number]['value'];

const total = (slot: Timeline['slots'][number]) => slot.added + slot.changed + slot.moved + slot.deleted;

interface ChangesChartProps {
  space: string;
  timeline: Timeline;
  filter: AuthorFilter;
  atMs?: number;
  onChoose: (atMs: number) => void;
}

export function ChangesChart({ space, timeline, filter, atMs, onChoose }: ChangesChartProps) {
  const ageMs = atMs === undefined ? HOUR_MS : timeline.now_ms - atMs;
  const [range, setRange] = useState<Range>(ageMs < HOUR_MS ? 'hour' : ageMs < DAY_MS ? 'day' : 'period');
  const slot_ms = { hour: HOUR_MS, day: DAY_MS, period: timeline.days * DAY_MS }[range] / BARS;
  const start_ms = (Math.floor(timeline.now_ms / slot_ms) - BARS) * slot_ms;
  const { data, error } = useQuery(changesQuery({ space, start_ms, slot_ms, ...filter }));
  const slots = data?.slots ?? [];
  const highest = Math.max(1, ...slots.map(total));
  // The present slot, and any that began since the page opened, follow the whole ones.
  const columns = Math.floor(((data ?? timeline).now_ms - start_ms) / slot_ms) + 1;
  return (
    <section className="card" aria-label={t('Changes over time')}>
      <div className="row wrap rewind-ends">
        <p>
          {data &&
            t(
              '{count, plural, =0 {No changes in this space.} one {# change in this space.} other {# changes in this space.}}',
              {
                count: slots.reduce((sum, slot) => sum + total(slot), 0),
              },
            )}{' '}
          {slots.length > 0 && t('Choose a bar to go back to before it.')}
        </p>
        <Select label={t('Period')} hideLabel value={range} options={RANGES} onChange={setRange} />
      </div>
      <ErrorNotice error={error} />
      <div className="rewind-bars" style={{ gridTemplateColumns: `repeat(${columns}, 1fr)` }}>
        {slots.map((slot) => {
          const time = Math.max(slot.start_ms, data?.oldest_ms ?? 0);
          const label = t(
            'From {time}: {added, number} added, {changed, number} changed, {moved, number} moved, {deleted, number} deleted',
            { ...slot, time: formatDateTime(time) },
          );
          return (
            <button
              key={slot.start_ms}
              type="button"
              title={label}
              aria-label={label}
              data-undone={(atMs !== undefined && atMs < slot.start_ms + slot_ms) || undefined}
              style={{ gridColumn: Math.round((slot.start_ms - start_ms) / slot_ms) + 1 }}
              onClick={() => onChoose(time)}
            >
              <span style={{ height: `${(100 * total(slot)) / highest}%` }} />
            </button>
          );
        })}
      </div>
      <div className="row rewind-ends muted small">
        <span>{formatDateTime(start_ms)}</span>
        <span>{t('Now')}</span>
      </div>
    </section>
  );
}
