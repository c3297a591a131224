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

/** "1 file", "1,200 files". */
export function formatCount(count: number, noun: string, plural = `${noun}s`): string {
  return `${number.format(count)} ${count === 1 ? noun : plural}`;
}

export const formatNumber = (value: number) => number.format(value);

const DURATIONS = [
  ['year', 365 * 86_400],
  ['day', 86_400],
  ['hour', 3600],
  ['minute', 60],
] as const;

/** "45 seconds", "3 hours": the largest unit of which there are at least two. */
export function formatDuration(seconds: number): string {
  const [noun, length] = DURATIONS.find(([, length]) => seconds >= 2 * length) ?? ['second', 1];
  return formatCount(Math.round(seconds / length), noun);
}

/** Clients set modification times, so a time can be outside the range of `Date`. */
function format(formatter: Intl.DateTimeFormat, ms: number): string {
  return Number.isNaN(new Date(ms).getTime()) ? 'Unknown' : formatter.format(ms);
}

export const formatDate = (ms: number) => format(date, ms);
export const formatTime = (ms: number) => format(time, ms);
export const formatDateTime = (ms: number) => format(dateTime, ms);

/** "Just now", "Today, 14:05", "Yesterday, 09:12", or the date. */
export function formatWhen(ms: number): string {
  const now = new Date();
  if (Math.abs(now.getTime() - ms) < MINUTE) return 'Just now';
  const midnight = (days: number) =>
    new Date(now.getFullYear(), now.getMonth(), now.getDate() + days).getTime();
  if (ms < midnight(-1) || ms >= midnight(1)) return formatDate(ms);
  return `${ms < midnight(0) ? 'Yesterday' : 'Today'}, ${formatTime(ms)}`;
}

/** Shows a server message as a sentence. A first word with digits or punctuation is a name, and keeps its case. */
export function asSentence(message: string): string {
  const text = message.replace(/^[a-z](?=[a-z]*[,:;]?(\s|$))/, (letter) => letter.toUpperCase());
  return /[.?!]$/.test(text) ? text : `${text}.`;
}
