// Times in the audit log, the file log and the backup.
import { t } from '../../../lib/i18n';
import type { Column } from '../shared';

const moment = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'medium' });

/** A date and time with seconds. */
export const formatMoment = (ms: number) => moment.format(ms);

export const TIME_COLUMN: Column<{ time: string; time_ms: number }> = {
  title: t('Time'),
  cell: (entry) => (
    <time className="audit-time" dateTime={entry.time}>
      {formatMoment(entry.time_ms)}
    </time>
  ),
};

export function toMs(localTime: string): number | undefined {
  const ms = Date.parse(localTime);
  return Number.isNaN(ms) ? undefined : Math.max(0, ms);
}
