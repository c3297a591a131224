import { expect, test } from 'vitest';
import { decodeText, normalizeNewlines } from '../preview/decode';
import { encodeLike, encodeText, NEW_FILE, unicodeFormat } from './encode';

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
  expect(unicodeFormat({ ...NEW_FILE, encoding }, name)).toMatchObject({ encoding: 'utf-8', hasBom });
});

test.each(['utf-8', 'utf-16le', 'utf-16be'])('%s is detected and saved as it was', async (encoding) => {
  for (const hasBom of [false, true]) {
    const original = { text: 'Grüße, 一起 😀\r\n', encoding, hasBom, isClean: true };
    expect(await decodeText(encodeText(normalizeNewlines(original.text), original))).toEqual(original);
  }
});

/** The file has "Łódź" in Windows-1250, and "你好" in GBK. */
test.each(['windows-1250', 'windows-1251', 'koi8-r', 'gb18030'])(
  'a file read as %s keeps its bytes',
  async (encoding) => {
    const stored = Uint8Array.of(0xa3, 0xf3, 0x64, 0x9f, 0x6f, 0x0d, 0x0a, 0xc4, 0xe3, 0xba, 0xc3);
    const original = (await decodeText(stored, { encoding })) ?? NEW_FILE;
    const text = normalizeNewlines(original.text);
    expect(encodeLike(`${text}\n!`, original, stored)).toEqual(Uint8Array.of(...stored, 0x0d, 0x0a, 0x21));
    expect(encodeLike(`${text}😀`, original, stored)).toBeUndefined();
  },
);

test('a character with two codes is not rewritten', () => {
  const original = { ...NEW_FILE, text: '≒', encoding: 'shift_jis' };
  expect(encodeLike('≒', original, Uint8Array.of(0x81, 0xe0))).toEqual(Uint8Array.of(0x81, 0xe0));
  expect(encodeLike('≒', original, Uint8Array.of(0x87, 0x90))).toBeUndefined();
});
