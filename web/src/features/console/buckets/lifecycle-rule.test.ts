import { expect, test } from 'vitest';
import { describeRule, expiresEverything, readRule, writeRule } from './lifecycle-rule';
import { formatXml } from './xml';

const parse = (xml: string) => new DOMParser().parseFromString(xml, 'application/xml').documentElement;
const rule = (content: string) => parse(`<Rule><ID>r</ID><Status>Enabled</Status>${content}</Rule>`);

const ALL = '<Filter><Prefix></Prefix></Filter>';
const TAG = '<Tag><Key>R&amp;D</Key><Value>yes</Value></Tag>';
const EXPIRE = '<Expiration><Days>30</Days></Expiration>';
const DATED = '<Expiration><Date>2030-01-01T00:00:00Z</Date></Expiration>';

test.each([
  ALL + EXPIRE,
  ALL + DATED,
  `<Filter>${TAG}</Filter>${EXPIRE}<Future><Days>1</Days></Future>`,
  `<Filter><And><Prefix>a/</Prefix>${TAG}<ObjectSizeGreaterThan>0</ObjectSizeGreaterThan></And></Filter>${EXPIRE}`,
  `${EXPIRE}<Filter><Future>1</Future></Filter>`,
  `${ALL}<Transition><Days>0</Days><StorageClass>GLACIER</StorageClass></Transition>`,
  `${ALL}<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>`,
])('the form saves %s unchanged', (content) => {
  expect(formatXml(parse(writeRule(readRule(rule(content)))))).toBe(formatXml(rule(content)));
});

test.each([
  [ALL + EXPIRE, true],
  [ALL + DATED, true],
  [`<Prefix>logs/</Prefix>${EXPIRE}`, false],
  [`<Filter>${TAG}</Filter>${EXPIRE}`, false],
  [ALL, false],
])('%s expires everything: %s', (content, expected) => {
  expect(expiresEverything(rule(content))).toBe(expected);
});

test('a rule is described in plain words', () => {
  const draft = { ...readRule(), expireDays: 1, versionDays: 7, versionsKept: 3 };
  expect(describeRule(parse(writeRule(draft)))).toEqual([
    'Delete objects after 1 day',
    'Delete old versions after 7 days, except the newest 3',
  ]);
});
