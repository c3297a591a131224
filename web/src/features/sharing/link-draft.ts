// The values of the forms that create and edit a link, and the requests that they make.
import type { Schemas } from '../../api';

const DAY_MS = 86_400_000;
const MEGABYTE = 1_000_000;

export interface LinkDraft {
  label: string;
  /** "keep", "never", "date", or a number of days. */
  expiry: string;
  date: string;
  password: string;
  removePassword: boolean;
  downloads: string;
  fileMegabytes: string;
  totalMegabytes: string;
}

const toMegabytes = (bytes: number | undefined) => (bytes === undefined ? '' : String(bytes / MEGABYTE));
const toBytes = (megabytes: string) => (megabytes ? Math.round(Number(megabytes) * MEGABYTE) : null);
const toCount = (text: string) => (text ? Number(text) : null);

export function draftOf(link?: Schemas['Link']): LinkDraft {
  return {
    label: link?.label ?? '',
    expiry: link?.expires_ms === undefined ? 'never' : 'keep',
    date: '',
    password: '',
    removePassword: false,
    downloads: String(link?.downloads_left ?? ''),
    fileMegabytes: toMegabytes(link?.max_file_bytes),
    totalMegabytes: toMegabytes(link?.max_total_bytes),
  };
}

export const endOfDay = (date: string) => new Date(`${date}T23:59:59`).getTime();

function expiryMs({ expiry, date }: LinkDraft): number | null {
  if (expiry === 'never') return null;
  return expiry === 'date' ? endOfDay(date) : Date.now() + Number(expiry) * DAY_MS;
}

/** The settings of a new link. Limits of the other kind of link are left out. */
export function newSettings(draft: LinkDraft, kind: Schemas['LinkKind']) {
  const only = (of: Schemas['LinkKind'], limit: number | null) => (kind === of && limit ? limit : undefined);
  return {
    label: draft.label.trim() || undefined,
    password: draft.password || undefined,
    expires_ms: expiryMs(draft) ?? undefined,
    downloads: only('download', toCount(draft.downloads)),
    max_file_bytes: only('upload', toBytes(draft.fileMegabytes)),
    max_total_bytes: only('upload', toBytes(draft.totalMegabytes)),
  };
}

/** Only the changed settings, so that an edit does not give back downloads that were used meanwhile. */
export function changedSettings(before: LinkDraft, draft: LinkDraft): Omit<Schemas['LinkChange'], 'space'> {
  const changed = <T>(key: keyof LinkDraft, value: T) => (draft[key] === before[key] ? undefined : value);
  return {
    label: changed('label', draft.label.trim() || null),
    password: draft.removePassword ? null : draft.password || undefined,
    expires_ms: changed('expiry', expiryMs(draft)),
    downloads: changed('downloads', toCount(draft.downloads)),
    max_file_bytes: changed('fileMegabytes', toBytes(draft.fileMegabytes)),
    max_total_bytes: changed('totalMegabytes', toBytes(draft.totalMegabytes)),
  };
}
