import { expect, test } from 'vitest';
import { pastedPeople } from './pasted-people';

test.each([
  ['ann, bob;Carol King\r\n\r\n group:design \nann', ['ann', 'bob', 'Carol King', 'group:design']],
  ['Doe, Jane <jane@x.org>; Roe, Bob <bob@x.org>', ['jane@x.org', 'bob@x.org']],
  ['ann, "Doe; Jane" <jane@x.org>, "boss@x.org" <eve@x.org>', ['ann', 'jane@x.org', 'eve@x.org']],
  [
    "a@x.org 'b@x.org', Pat (o'neil@x.org), mailto:c@x.org",
    ['a@x.org', 'b@x.org', "o'neil@x.org", 'c@x.org'],
  ],
  [
    'Doe\tJane\tjane@x.org\tdeputy@x.org\nBob\tRoe\t\na@x.org\tb@x.org',
    ['jane@x.org', 'Bob Roe', 'a@x.org', 'b@x.org'],
  ],
  ['"Jane <jane@x.org, nobody@', ['jane@x.org', 'nobody@']],
])('reads %j', (text, expected) => expect(pastedPeople(text)).toEqual(expected));

test('finds exactly the addresses in any mix of forms', () => {
  let seed = 1;
  const pick = (items: string[]) => items[(seed = (seed * 48271) % 2147483647) % items.length] ?? '';
  const forms = ['#', '<#>', 'Jörg Roe <#>', 'Roe, Jörg <#>', '"Roe, J.; (HR)" <#>', 'Jörg (#)', '"#"'];
  for (let round = 0; round < 300; round++) {
    const addresses = Array.from({ length: round % 9 }, (_, index) => `user.${index}@example.org`);
    const text = addresses
      .map((address) => pick(forms).replace('#', address) + pick([',', '; ', '\r\n']))
      .join('');
    expect(pastedPeople(text), text).toEqual(addresses);
  }
});
