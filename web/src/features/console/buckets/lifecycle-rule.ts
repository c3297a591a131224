// A lifecycle rule as the form edits it. Elements that the form cannot express are kept as they are.
import { t } from '../../../lib/i18n';
import { formatXml, textOf, toXml } from './xml';

type Count = number | null;

export interface Transition {
  of: 'objects' | 'versions';
  days: Count;
  storageClass: string;
}

export interface LifecycleRule {
  id: string;
  isEnabled: boolean;
  prefix: string;
  tags: { key: string; value: string }[];
  largerThan: Count;
  smallerThan: Count;
  expireDays: Count;
  removeMarkers: boolean;
  versionDays: Count;
  versionsKept: Count;
  uploadDays: Count;
  transitions: Transition[];
  kept: Element[];
}

const CONDITIONS = ['Prefix', 'Tag', 'Key', 'Value', 'ObjectSizeGreaterThan', 'ObjectSizeLessThan'];

/** The children of a rule that the form edits, with the elements that it knows inside them. */
const KNOWN = new Map<string, string[]>([
  ['ID', []],
  ['Status', []],
  ['Prefix', []],
  ['Filter', ['And', ...CONDITIONS]],
  ['Expiration', ['Days', 'ExpiredObjectDeleteMarker']],
  ['NoncurrentVersionExpiration', ['NoncurrentDays', 'NewerNoncurrentVersions']],
  ['AbortIncompleteMultipartUpload', ['DaysAfterInitiation']],
  ['Transition', ['Days', 'StorageClass']],
  ['NoncurrentVersionTransition', ['NoncurrentDays', 'StorageClass']],
]);

function isKnown(element: Element): boolean {
  const inner = KNOWN.get(element.localName);
  return (
    !!inner && Array.from(element.querySelectorAll('*')).every(({ localName }) => inner.includes(localName))
  );
}

function countOf(element: Element | undefined, selector: string): Count {
  const text = textOf(element, selector);
  return text ? Number(text) : null;
}

/** Without an element, this is a new rule. */
export function readRule(rule?: Element): LifecycleRule {
  const children = Array.from(rule?.children ?? []);
  const known = children.filter(isKnown);
  const child = (name: string) => known.find(({ localName }) => localName === name);
  const filter = child('Filter');
  return {
    id: child('ID')?.textContent ?? '',
    isEnabled: child('Status')?.textContent !== 'Disabled',
    prefix: child('Prefix')?.textContent ?? textOf(filter, 'Prefix') ?? '',
    tags: Array.from(filter?.querySelectorAll('Tag') ?? [], (tag) => ({
      key: textOf(tag, 'Key') ?? '',
      value: textOf(tag, 'Value') ?? '',
    })),
    largerThan: countOf(filter, 'ObjectSizeGreaterThan'),
    smallerThan: countOf(filter, 'ObjectSizeLessThan'),
    expireDays: countOf(child('Expiration'), 'Days'),
    removeMarkers: textOf(child('Expiration'), 'ExpiredObjectDeleteMarker') === 'true',
    versionDays: countOf(child('NoncurrentVersionExpiration'), 'NoncurrentDays'),
    versionsKept: countOf(child('NoncurrentVersionExpiration'), 'NewerNoncurrentVersions'),
    uploadDays: countOf(child('AbortIncompleteMultipartUpload'), 'DaysAfterInitiation'),
    transitions: known
      .filter(({ localName }) => localName.endsWith('Transition'))
      .map((element) => ({
        of: element.localName === 'Transition' ? 'objects' : 'versions',
        days: countOf(element, 'Days, NoncurrentDays'),
        storageClass: textOf(element, 'StorageClass') ?? '',
      })),
    kept: children.filter((element) => !isKnown(element)),
  };
}

/** Whether the rule has an element of this name that the form cannot edit. */
export const keeps = (rule: LifecycleRule, name: string) =>
  rule.kept.some(({ localName }) => localName === name);

const text = (count: Count) => count?.toString();

function filterOf({ prefix, tags, largerThan, smallerThan }: LifecycleRule) {
  const count = tags.length + [prefix, text(largerThan), text(smallerThan)].filter(Boolean).length;
  const conditions = {
    Prefix: prefix || count === 0 ? prefix : undefined,
    Tag: tags.map(({ key, value }) => ({ Key: key, Value: value })),
    ObjectSizeGreaterThan: text(largerThan),
    ObjectSizeLessThan: text(smallerThan),
  };
  return count > 1 ? { And: conditions } : conditions;
}

export function writeRule(rule: LifecycleRule): string {
  const { expireDays, versionDays, uploadDays } = rule;
  const moves = (of: Transition['of'], days: string) =>
    rule.transitions
      .filter((move) => move.of === of)
      .map((move) => ({ [days]: text(move.days), StorageClass: move.storageClass }));
  // S3 allows only one of the two. Expiration by age removes expired markers as well.
  const markers = rule.removeMarkers ? { ExpiredObjectDeleteMarker: true } : undefined;
  const known = toXml({
    ID: rule.id || undefined,
    Status: rule.isEnabled ? 'Enabled' : 'Disabled',
    Filter: keeps(rule, 'Filter') ? undefined : filterOf(rule),
    Expiration: expireDays === null ? markers : { Days: text(expireDays) },
    NoncurrentVersionExpiration:
      versionDays === null
        ? undefined
        : { NoncurrentDays: text(versionDays), NewerNoncurrentVersions: text(rule.versionsKept) },
    AbortIncompleteMultipartUpload:
      uploadDays === null ? undefined : { DaysAfterInitiation: text(uploadDays) },
    Transition: moves('objects', 'Days'),
    NoncurrentVersionTransition: moves('versions', 'NoncurrentDays'),
  });
  return `<Rule>${known}${rule.kept.map((element) => formatXml(element)).join('')}</Rule>`;
}

/** Whether a rule expires objects and has no condition that spares any with content. */
export function expiresEverything(rule: Element): boolean {
  const { prefix, tags, largerThan, smallerThan, kept } = readRule(rule);
  const expiration = Array.from(rule.children).find(({ localName }) => localName === 'Expiration');
  const isLimited = prefix !== '' || tags.length > 0 || !!largerThan || smallerThan !== null;
  const hasOtherFilter = kept.some(({ localName }) => localName === 'Filter');
  return !!textOf(expiration, 'Days, Date') && !isLimited && !hasOtherFilter;
}

function describeAction(action: Element): string | undefined {
  const days = countOf(action, 'Days, NoncurrentDays, DaysAfterInitiation') ?? 0;
  const date = textOf(action, 'Date')?.slice(0, 10);
  const kept = countOf(action, 'NewerNoncurrentVersions') ?? 0;
  const storageClass = textOf(action, 'StorageClass') ?? '';
  switch (action.localName) {
    case 'Expiration':
      if (date) return t('Delete objects from {date} on', { date });
      if (days) return t('Delete objects after {days, plural, one {# day} other {# days}}', { days });
      return textOf(action, 'ExpiredObjectDeleteMarker') === 'true'
        ? t('Remove expired delete markers')
        : undefined;
    case 'NoncurrentVersionExpiration':
      return t(
        'Delete old versions after {days, plural, one {# day} other {# days}}{kept, plural, =0 {} other {, except the newest #}}',
        { days, kept },
      );
    case 'Transition':
      return date
        ? t('Move objects to {storageClass} from {date} on', { storageClass, date })
        : t('Move objects to {storageClass} after {days, plural, one {# day} other {# days}}', {
            storageClass,
            days,
          });
    case 'NoncurrentVersionTransition':
      return t(
        'Move old versions to {storageClass} after {days, plural, one {# day} other {# days}}{kept, plural, =0 {} other {, except the newest #}}',
        { storageClass, days, kept },
      );
    case 'AbortIncompleteMultipartUpload':
      return t('Abort unfinished uploads after {days, plural, one {# day} other {# days}}', { days });
    default:
      return undefined;
  }
}

/** One line for each action of a rule. */
export const describeRule = (rule: Element) =>
  Array.from(rule.children).flatMap((action) => describeAction(action) ?? []);
