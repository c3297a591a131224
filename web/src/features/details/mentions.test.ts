import { expect, test } from 'vitest';
import { completeMention, mentionBefore, splitMentions } from './mentions';

const [bob, eve, address] = [{ user: 'bob' }, { user: 'eve' }, { user: 'a+b@example.com' }];

test.each<[string, unknown[]]>([
  ['@bob, ask @eve...', [bob, ', ask ', eve, '...']],
  ['@Bob, @EVE', [bob, ', ', eve]],
  ['(@bob,@eve)', ['(', bob, ',', eve, ')']],
  ['Hello @a+b@example.com.', ['Hello ', address, '.']],
  ['mail@bob @bob.smith @bobby <b>@</b>', ['mail@bob @bob.smith @bobby <b>@</b>']],
])('%j is split at its mentions', (text, parts) => {
  expect(splitMentions(text, [bob, eve, address])).toEqual(parts);
});

test.each([
  ['@', ''],
  ['Ask @Jü', 'Jü'],
  ['Ask @bob ', undefined],
  ['mail@exa', undefined],
])('the mention at the end of %j is %j', (text, search) => {
  expect(mentionBefore(text, text.length)).toBe(search);
});

test('a chosen person replaces only the mention at the caret', () => {
  expect(completeMention('Ask @Ro and @eve', 7, 'bob')).toEqual({ text: 'Ask @bob and @eve', caret: 9 });
});
