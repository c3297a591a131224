import { useState } from 'react';
import type { AdminSchemas } from '../../../api';
import { formatBytes } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { Select } from '../../../ui';
import { direction, formatLatency, twoDigits } from '../figures';
import { Loaded, useAdminQuery } from '../shared';
import { Chart } from './Chart';

type Point = AdminSchemas['TrafficPoint'];
type History = AdminSchemas['TrafficHistory'];

const PERIODS = [
  { value: '24', label: t('Last 24 hours') },
  { value: '6', label: t('Last 6 hours') },
  { value: '1', label: t('Last hour') },
];

function Charts({ history: { step_seconds: seconds, points } }: { history: History }) {
  const times = points.map((point) => point.time_ms);
  const values = (field: keyof Point, divisor = 1) =>
    points.map((point) => (point[field] == null ? null : point[field] / divisor));
  return (
    <div className="card-grid">
      <Chart
        title={t('Throughput')}
        times={times}
        floor={1000}
        format={(value) => `${formatBytes(value)}/s`}
        series={[
          { label: direction('in'), hue: 'accent', values: values('bytes_in', seconds) },
          { label: direction('out'), hue: 'blue', values: values('bytes_out', seconds) },
        ]}
      />
      <Chart
        title={t('Latency to first byte')}
        times={times}
        floor={10}
        format={formatLatency}
        series={[
          { label: t('Median'), hue: 'accent', values: values('median_ms') },
          { label: 'p99', hue: 'blue', values: values('p99_ms') },
        ]}
      />
      <Chart
        title={t('Errors')}
        times={times}
        floor={1}
        format={(value) => `${twoDigits(value)}/min`}
        series={[
          { label: t('Server'), hue: 'red', values: values('server_errors', seconds / 60) },
          { label: t('Client'), hue: 'amber', values: values('client_errors', seconds / 60) },
        ]}
      />
    </div>
  );
}

export function TrafficCharts() {
  const [hours, setHours] = useState('24');
  const query = useAdminQuery('/v1/traffic', { query: { hours: Number(hours) } }, { refreshMs: 30_000 });
  const requests = query.data?.points.reduce((sum, point) => sum + point.requests, 0);
  return (
    <>
      <div className="row">
        <div className="row wrap grow traffic-title">
          <h2>{t('Traffic of all protocols')}</h2>
          {requests !== undefined && (
            <span className="muted">
              {t('{count, plural, one {# request} other {# requests}}', { count: requests })}
            </span>
          )}
        </div>
        <Select label={t('Period')} hideLabel value={hours} options={PERIODS} onChange={setHours} />
      </div>
      <Loaded query={query} rows={4}>
        {(history) => <Charts history={history} />}
      </Loaded>
    </>
  );
}
