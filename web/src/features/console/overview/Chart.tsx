import { useState, type KeyboardEvent, type PointerEvent } from 'react';
import { formatTime } from '../../../lib/format';
import { t } from '../../../lib/i18n';

export interface Series {
  label: string;
  hue: 'accent' | 'blue' | 'amber' | 'red';
  /** One for each time. Null leaves a gap. */
  values: (number | null)[];
}

interface ChartProps {
  title: string;
  times: number[];
  series: Series[];
  format: (value: number) => string;
  /** The top of the scale when all values are lower. */
  floor: number;
}

/** The plot is this wide and high in its own units, and is stretched to its box. */
const SIZE = 1000;

function roundUp(value: number): number {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 4, 6, 8].find((step) => step * power >= value) ?? 10);
}

function peak({ values }: Series): number | null {
  const known = values.filter((value) => value !== null);
  return known.length > 0 ? Math.max(...known) : null;
}

function outline(values: Series['values'], top: number): { line: string; area: string } {
  let [line, area] = ['', ''];
  values.forEach((value, index) => {
    if (value === null) return;
    const x = ((index / Math.max(1, values.length - 1)) * SIZE).toFixed(1);
    const point = `${x} ${(SIZE - (value / top) * SIZE).toFixed(1)}`;
    const starts = (values[index - 1] ?? null) === null;
    const ends = (values[index + 1] ?? null) === null;
    // "h0" with round caps draws a point that has no neighbours.
    line += starts ? `M${point}h0` : `L${point}`;
    area += `${starts ? `M${x} ${SIZE}` : ''}L${point}${ends ? `V${SIZE}Z` : ''}`;
  });
  return { line, area };
}

/** A line chart. The pointer or the arrow keys choose a time, whose values the legend shows. */
export function Chart({ title, times, series, format, floor }: ChartProps) {
  const [chosen, setChosen] = useState<number>();
  const last = times.length - 1;
  const top = roundUp(Math.max(floor, ...series.map((one) => peak(one) ?? 0)));
  const timeAt = (index: number) => formatTime(times[index] ?? NaN);
  const choose = (index: number) => setChosen(Math.min(last, Math.max(0, Math.round(index))));

  function reading(one: Series): string {
    const value = chosen === undefined ? peak(one) : (one.values[chosen] ?? null);
    return `${one.label} ${value === null ? '–' : format(value)}`;
  }
  function point(event: PointerEvent) {
    const box = event.currentTarget.getBoundingClientRect();
    choose(((event.clientX - box.left) / box.width) * last);
  }
  function step(event: KeyboardEvent) {
    const by = { ArrowLeft: -1, ArrowRight: 1, Home: -last, End: last }[event.key];
    if (by === undefined) return;
    event.preventDefault();
    choose((chosen ?? last) + by);
  }

  const moment = chosen === undefined ? t('Peak') : timeAt(chosen);
  return (
    <section className="card chart" aria-label={title}>
      <div className="row">
        <h3 className="grow">{title}</h3>
        <span className="muted small">{moment}</span>
      </div>
      <ul className="legend">
        {series.map((one) => (
          <li key={one.label} className={`hue-${one.hue}`}>
            {reading(one)}
          </li>
        ))}
      </ul>
      <div
        className="chart-plot"
        role="slider"
        tabIndex={0}
        aria-label={t('Time in the {title} chart', { title })}
        aria-valuemin={0}
        aria-valuemax={last}
        aria-valuenow={chosen ?? last}
        aria-valuetext={`${moment}: ${series.map(reading).join(', ')}`}
        onPointerDown={point}
        onPointerMove={point}
        onPointerLeave={() => setChosen(undefined)}
        onBlur={() => setChosen(undefined)}
        onKeyDown={step}
      >
        <svg viewBox={`0 0 ${SIZE} ${SIZE}`} preserveAspectRatio="none" aria-hidden>
          <path className="chart-grid" d={[0, SIZE / 2, SIZE].map((y) => `M0 ${y}H${SIZE}`).join('')} />
          {series.map(({ label, hue, values }) => {
            const { line, area } = outline(values, top);
            return (
              <g key={label} className={`hue-${hue}`}>
                <path className="chart-area" d={area} />
                <path className="chart-line" d={line} />
              </g>
            );
          })}
          {chosen !== undefined && (
            <path className="chart-cursor" d={`M${(chosen / last) * SIZE} 0V${SIZE}`} />
          )}
        </svg>
        <span className="chart-top">{format(top)}</span>
      </div>
      <div className="chart-times" aria-hidden>
        <span>{timeAt(0)}</span>
        <span>{timeAt(Math.round(last / 2))}</span>
        <span>{t('Now')}</span>
      </div>
    </section>
  );
}
