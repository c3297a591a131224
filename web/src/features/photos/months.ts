// A month is a number, the year times 12 plus 0 to 11, in the browser's time zone.

const FIRST_MS = new Date(1000, 0).getTime();
const LAST_MS = new Date(9999, 11).getTime();

/** Clients set modification times, so a time can be outside the range of `Date`. */
export function monthOf(ms: number): number {
  const date = new Date(Math.min(Math.max(ms, FIRST_MS), LAST_MS));
  return date.getFullYear() * 12 + date.getMonth();
}

export const yearOf = (month: number) => Math.floor(month / 12);

export const startOfMonth = (month: number) => new Date(yearOf(month), month % 12).getTime();

/** "2019-03", for the address. */
export const monthParam = (month: number) => `${yearOf(month)}-${String((month % 12) + 1).padStart(2, '0')}`;

export function parseMonth(text: string | null): number | undefined {
  const match = /^([1-9]\d{3})-(0[1-9]|1[0-2])$/.exec(text ?? '');
  return match ? Number(match[1]) * 12 + Number(match[2]) - 1 : undefined;
}

function formatter(options: Intl.DateTimeFormatOptions) {
  const format = new Intl.DateTimeFormat(undefined, options);
  return (month: number) => format.format(startOfMonth(month));
}

export const formatMonth = formatter({ month: 'long', year: 'numeric' });
export const formatShortMonth = formatter({ month: 'short', year: 'numeric' });
export const formatMonthName = formatter({ month: 'long' });
