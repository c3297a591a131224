import { language, t } from './i18n';

const UNITS = ['B', 'kB', 'MB', 'GB', 'TB', 'PB'];
const MINUTE = 60_000;

const number = new Intl.NumberFormat();
const size = new Intl.NumberFormat(undefined, { maximumFractionDigits: 1 });
const date = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium' });
const time = new Intl.DateTimeFormat(undefined, { timeStyle: 'short' });
const dateTime = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'short' });

/** "1.5 MB", in decimal units. */
export function formatBytes(bytes: number): string {
  let value = bytes;
  let unit = 0;
  while (value >= 999.5 && unit < UNITS.length - 1) {
    value /= 1000;
    unit += 1;
  }
  return `${size.format(value >= 100 ? Math.round(value) : value)} ${UNITS[unit] ?? ''}`;
}

/** "Ada, Ben and Cleo". */
export const formatList = (items: string[]) => new Intl.ListFormat(language).format(items);

export const formatNumber = (value: number) => number.format(value);

const DURATIONS = [
  ['year', 365 * 86_400],
  ['day', 86_400],
  ['hour', 3600],
  ['minute', 60],
] as const;

/** "45 seconds", "3 hours": the largest unit of which there are at least two. */
export function formatDuration(seconds: number): string {
  const [unit, length] = DURATIONS.find(([, length]) => seconds >= 2 * length) ?? ['second', 1];
  const formatter = new Intl.NumberFormat(language, { style: 'unit', unit, unitDisplay: 'long' });
  return formatter.format(Math.round(seconds / length));
}

/** Clients set modification times, so a time can be outside the range of `Date`. */
function format(formatter: Intl.DateTimeFormat, ms: number): string {
  return Number.isNaN(new Date(ms).getTime()) ? t('Unknown') : formatter.format(ms);
}

export const formatDate = (ms: number) => format(date, ms);
export const formatTime = (ms: number) => format(time, ms);
export const formatDateTime = (ms: number) => format(dateTime, ms);

/** "Just now", "Today, 14:05", "Yesterday, 09:12", or the date. */
export function formatWhen(ms: number): string {
  const now = new Date();
  if (Math.abs(now.getTime() - ms) < MINUTE) return t('Just now');
  const midnight = (days: number) =>
    new Date(now.getFullYear(), now.getMonth(), now.getDate() + days).getTime();
  if (ms < midnight(-1) || ms >= midnight(1)) return formatDate(ms);
  const values = { time: formatTime(ms) };
  return ms < midnight(0) ? t('Yesterday, {time}', values) : t('Today, {time}', values);
}

/** Shows a server message as a sentence. A first word with digits or punctuation is a name, and keeps its case. */
export function asSentence(message: string): string {
  const text = message.replace(/^[a-z](?=[a-z]*[,:;]?(\s|$))/, (letter) => letter.toUpperCase());
  return /[.?!]$/.test(text) ? text : `${text}.`;
}
