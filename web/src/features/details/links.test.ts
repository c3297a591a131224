import { expect, test } from 'vitest';
import { splitLinks } from './links';

test.each<[string, unknown[]]>([
  ['See https://example.com/a?b=1.', ['See ', { href: 'https://example.com/a?b=1' }, '.']],
  ['(HTTP://example.com/a_(b)), ok', ['(', { href: 'HTTP://example.com/a_(b)' }, '), ok']],
  [
    'javascript:alert(1) ftp://example.com https://...',
    ['javascript:alert(1) ftp://example.com https://...'],
  ],
])('%j is split at its links', (text, parts) => {
  expect(splitLinks(text)).toEqual(parts);
});

test('generated texts keep every character, and link only to the web', () => {
  const pieces = [
    'https://',
    'http://',
    'data:',
    'a.example',
    '/',
    '(',
    ')',
    ']',
    '.',
    ' ',
    '@',
    '\u202e',
    '🙂',
  ];
  let seed = 1;
  const pick = () => pieces[(seed = (seed * 48271) % 2147483647) % pieces.length];
  for (let round = 0; round < 500; round++) {
    const text = Array.from({ length: 12 }, pick).join('');
    const parts = splitLinks(text);
    expect(parts.map((part) => (typeof part === 'string' ? part : part.href)).join('')).toBe(text);
    for (const part of parts)
      if (typeof part !== 'string') expect(new URL(part.href).protocol).toMatch(/^https?:$/);
  }
});
