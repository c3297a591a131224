import { expect, test } from 'vitest';
import { decodeText } from './decode';
import { searchPattern, splitAtMatches } from './find';
import { headingAnchors, resolveRelative, splitFrontMatter } from './markdown';
import { parseTable } from './table';

test('legacy text follows the language, and binary data is not text', async () => {
  const gbk = Uint8Array.of(0xc4, 0xe3, 0xba, 0xc3);
  expect((await decodeText(gbk, { languages: ['zh-CN'] }))?.text).toBe('你好');
  expect(await decodeText(Uint8Array.of(0, 0, 1, 2))).toBeUndefined();
});

test.each([
  ['K\xf5r\xf6s', 'hu', 'windows-1252', 'windows-1250'],
  ['K\xf5r\xf6s '.repeat(9), 'hu', 'windows-1252', 'windows-1252'],
  ['Gr\xfc\xdfe', 'ru', 'windows-1252', 'windows-1252'],
  ['\xc4\xe3\xba\xc3', 'en', 'GBK', 'gb18030'],
  ['\xcc\xe8\xf0 '.repeat(9), 'ru', undefined, 'windows-1251'],
])('%j for a reader of %s, with the guess %s, is %s', async (text, language, guessed, encoding) => {
  const bytes = Uint8Array.from(text, (one) => one.charCodeAt(0));
  const options = { languages: [language], guess: () => Promise.resolve(guessed) };
  expect(await decodeText(bytes, options)).toMatchObject({ encoding });
});

test('UTF-8 with a damaged byte is not taken for a legacy encoding', async () => {
  const bytes = Uint8Array.of(...new TextEncoder().encode('Grüße aus Köln'), 0xff);
  expect(await decodeText(bytes)).toMatchObject({ encoding: 'utf-8', isClean: false });
});

test.each([
  ['The meeting\0 is at noon.', 'utf8', 'utf-8'],
  ['The meeting \0is at noon.', 'utf8', 'utf-8'],
  ['The meeting is at noon.\0', 'utf8', 'utf-8'],
  ['The meeting\0 is at the café at noon.', 'latin1', 'windows-1252'],
  ['The meeting is at noon.', 'utf16le', 'utf-16le'],
  ['我们的会议在明天上午开始，请大家准时参加。\n', 'utf16le', 'utf-16le'],
] as const)('a NUL byte alone does not mean UTF-16: %j in %s', async (text, written, encoding) => {
  const bytes = Uint8Array.from(
    written === 'utf8'
      ? new TextEncoder().encode(text)
      : Array.from(text, (one) => one.charCodeAt(0)).flatMap((code) =>
          written === 'latin1' ? [code] : [code & 0xff, code >> 8],
        ),
  );
  expect(await decodeText(bytes, { languages: ['en'] })).toMatchObject({ text, encoding });
});

test.each([
  ['img/a%20b.png?raw#x', 'docs/img/a b.png'],
  ['../100%.png', '100%.png'],
  ['../../a.png', undefined],
  ['%2e%2e/%2e%2e/a.png', undefined],
  ['..%2F..%2Fa.png', undefined],
  ['/api/v1/session', undefined],
  ['//example.org/a.png', undefined],
  ['https://example.org/a.png', undefined],
])('%s resolves to %s', (url, path) => {
  expect(resolveRelative('docs/guide.md', url)?.path).toBe(path);
});

test('headings have anchors, and front matter is apart', () => {
  expect(headingAnchors(['Über uns!', 'Notes', 'Notes'])).toEqual(['über-uns', 'notes', 'notes-1']);
  expect(splitFrontMatter('---\ntitle: A\n---\n# B')).toEqual({ frontMatter: 'title: A', body: '# B' });
});

test.each(['a;b\n1,5;"x\ny"\n', 'a,b\n"1,5","x\ny"', 'a\tb\n1,5\t"x\ny"', 'sep=|\na|b\n1,5|"x\ny"'])(
  'the separator of %j is found',
  (text) => {
    expect(parseTable(text, false, false).rows).toEqual([
      ['a', 'b'],
      ['1,5', 'x\ny'],
    ]);
  },
);

test('a table is bounded', () => {
  const table = parseTable(`${'a,'.repeat(300)}\n${'a,b\n'.repeat(10_000)}`, false, false);
  expect(table).toMatchObject({ hasMoreRows: true, hasMoreColumns: true });
  expect([table.rows.length, table.rows[0]?.length]).toEqual([10_000, 256]);
});

test('a match can span pieces and lines', () => {
  expect(splitAtMatches(['The an', 'nual\n', '', 'report (1).'], searchPattern('Annual report (1)'))).toEqual(
    [
      [{ text: 'The ' }, { text: 'an', match: 0 }],
      [{ text: 'nual\n', match: 0 }],
      [],
      [{ text: 'report (1)', match: 0 }, { text: '.' }],
    ],
  );
});
