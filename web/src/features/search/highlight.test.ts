import { expect, test } from 'vitest';
import { highlightSource } from './highlight';

/** In `passage`, brackets are the server's marks. */
test.each([
  ['vat', 'the [VAT] return', 'Private vat, Vatican', ['vat']],
  ['reciept', 'a [receipt]', 'reciept or Receipt', ['Receipt']],
  ['"the harbour"', 'to [the] [harbour]', 'the town, the\nharbour', ['the\nharbour']],
  ['harbour ferry', '[harbour] [ferry]', 'ferry', ['ferry']],
  ['会议', '的[会议]在', '我们的会议在', ['会议']],
  ['budg* OR "a (b)" -draft in:"my docs" *', '', 'budget draft or my docs a (b)', ['budg', 'a (b)']],
])('a search for %s with the passage "%s" marks its words', (query, passage, text, marks) => {
  const parts = passage.split(/[[\]]/).map((part, index) => ({ text: part, is_match: index % 2 === 1 }));
  expect(text.match(new RegExp(highlightSource(parts, query), 'giu'))).toEqual(marks);
});
