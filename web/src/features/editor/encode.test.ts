import { expect, test } from 'vitest';
import { decodeText, normalizeNewlines } from '../preview/decode';
import { encodeText, NEW_FILE, savedFormat } from './encode';

test.each([
  ['a\r\nb\r\n', 'a\nnew\nb\n', 'a\r\nnew\r\nb\r\n'],
  ['a\nb\r\nc\r\nd\r\ne\n', 'a\nb\nx\ny\nd\ne\n', 'a\nb\r\nx\r\ny\r\nd\r\ne\n'],
  ['', 'a\nb', 'a\nb'],
])('line endings of %j are kept', (text, edited, saved) => {
  expect(new TextDecoder().decode(encodeText(edited, { ...NEW_FILE, text }))).toBe(saved);
});

test.each([
  ['a.CSV', 'windows-1252', true],
  ['a.txt', 'windows-1252', false],
  ['a.csv', 'utf-8', false],
])('%s in %s gains a byte order mark: %s', (name, encoding, hasBom) => {
  expect(savedFormat({ ...NEW_FILE, encoding }, name)).toMatchObject({ encoding: 'utf-8', hasBom });
});

test.each(['utf-8', 'utf-16le', 'utf-16be'])('%s is detected and saved as it was', async (encoding) => {
  for (const hasBom of [false, true]) {
    const original = { text: 'Grüße, 一起 😀\r\n', encoding, hasBom, isClean: true };
    expect(await decodeText(encodeText(normalizeNewlines(original.text), original))).toEqual(original);
  }
});
