import { expect, test } from 'vitest';
import { splitRecipients } from './recipients';

test.each([
  [' ', []],
  ['design team', ['design team']],
  ['a@x.net, b@x.net;c@x.net\na@x.net,', ['a@x.net', 'b@x.net', 'c@x.net']],
  [
    'a@x.net Lee, Kim <b@x.net>; "c@y.net; C" <c@x.net>,<d@x.net>',
    ['a@x.net', 'b@x.net', 'c@x.net', 'd@x.net'],
  ],
  ['a@x.net, bob', ['a@x.net, bob']],
])('%j names %j', (text, recipients) => {
  expect(splitRecipients(text)).toEqual(recipients);
});

test('no address of a generated list is lost or changed', () => {
  let seed = 1;
  const pick = (choices: string[]) => choices[(seed = (seed * 48271) % 2147483647) % choices.length] ?? '';
  for (let round = 0; round < 500; round++) {
    const addresses = ['a@x.net', "o'b+1@x.net", 'ü@x.net'].slice(round % 3);
    const text = addresses
      .map(
        (one) => pick([one, `<${one}>`, `Ü, B. <${one}>`, `"a@b, c"<${one}>`]) + pick([' ', ',', '; ', '\n']),
      )
      .join('');
    expect(splitRecipients(text), text).toEqual(addresses);
  }
});
