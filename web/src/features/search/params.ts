// The state of the results page, which is all in its URL, and the request that it stands for.
import { navigate, routes } from '../../lib/router';

const NAMES = [
  'q',
  'space',
  'folder',
  'type',
  // A key of PERIOD_DAYS. `since` and `until` are days, as in 2026-03-14, and both are included.
  'modified',
  'since',
  'until',
  'size',
  'person',
  'order',
  // The place at which the search was started.
  'from_space',
  'from_folder',
  // The id of the file in the viewer.
  'preview',
] as const;

export type SearchParams = Partial<Record<(typeof NAMES)[number], string>>;

const MB = 1_000_000;

/** Days before today. A period starts at midnight, so that all pages of a search have the same bounds. */
const PERIOD_DAYS = new Map([
  ['today', 0],
  ['week', 7],
  ['month', 30],
  ['year', 365],
]);

export const SIZES = new Map<string, { min?: number; max?: number }>([
  ['small', { max: MB }],
  ['medium', { min: MB, max: 10 * MB }],
  ['large', { min: 10 * MB, max: 100 * MB }],
  ['huge', { min: 100 * MB }],
]);

export const NO_FILTERS: SearchParams = {
  type: undefined,
  modified: undefined,
  since: undefined,
  until: undefined,
  size: undefined,
  person: undefined,
};

export function readParams(url: URL): SearchParams {
  return Object.fromEntries(NAMES.map((name) => [name, url.searchParams.get(name) || undefined]));
}

export function changeParams(change: SearchParams, options?: Parameters<typeof navigate>[1]): void {
  navigate(routes.search({ ...readParams(new URL(location.href)), ...change }), options);
}

export function hasFilters({ type, modified, since, until, size, person }: SearchParams): boolean {
  return [type, modified, since, until, size, person].some(Boolean);
}

function midnight(date: Date, daysLater: number): number {
  return new Date(date.getFullYear(), date.getMonth(), date.getDate() + daysLater).getTime();
}

/** The start of a day in the user's time zone, or undefined if the text is no day. */
export function startOfDay(day: string | undefined, daysLater = 0): number | undefined {
  if (!day || !/^\d{4}-\d\d-\d\d$/.test(day)) return undefined;
  const ms = midnight(new Date(`${day}T12:00`), daysLater);
  return Number.isNaN(ms) ? undefined : ms;
}

/** The query of `GET /search/files`, or undefined if there are neither words nor filters. */
export function toRequest(params: SearchParams, now = new Date()) {
  const days = PERIOD_DAYS.get(params.modified ?? '');
  const end = startOfDay(params.until, 1);
  const size = SIZES.get(params.size ?? '');
  const conditions = {
    q: params.q?.trim() || undefined,
    kinds: params.type,
    modified_from_ms: days === undefined ? startOfDay(params.since) : midnight(now, -days),
    modified_to_ms: end === undefined ? undefined : end - 1,
    bytes_min: size?.min,
    bytes_max: size?.max,
    person: params.person,
  };
  if (Object.values(conditions).every((value) => value === undefined)) return undefined;
  return {
    ...conditions,
    space: params.space,
    folder: params.space && params.folder,
    order: params.order === 'newest' ? ('newest' as const) : undefined,
    utc_offset_minutes: -now.getTimezoneOffset(),
  };
}

export type SearchRequest = NonNullable<ReturnType<typeof toRequest>>;
