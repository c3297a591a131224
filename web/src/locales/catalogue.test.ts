// @vitest-environment node
import { IntlMessageFormat } from 'intl-messageformat';
import { describe, expect, test } from 'vitest';
import { extract, PARTS, readCatalogue, sourceFiles, translatedLanguages } from '../../build/messages.ts';
import { findSeed, pack } from '../../build/pack-catalogues.ts';
import { messageKey, unpack } from '../lib/message-key.ts';

const { messages, notLiteral } = extract(sourceFiles());

type Elements = ReturnType<IntlMessageFormat['getAst']>;

function names(elements: Elements): string[] {
  return elements.flatMap((element): string[] => {
    if ('children' in element) return [`<${element.value}>`, ...names(element.children)];
    if ('options' in element) {
      return [element.value, ...Object.values(element.options).flatMap((option) => names(option.value))];
    }
    // Literal text has type 0, and `#` has no value.
    return 'value' in element && element.type.valueOf() !== 0 ? [element.value] : [];
  });
}

/** The arguments and tags of a message, or undefined if it is not valid ICU. */
function placeholders(message: string): string | undefined {
  try {
    return [...new Set(names(new IntlMessageFormat(message, 'en').getAst()))].sort().join();
  } catch {
    return undefined;
  }
}

test('a message belongs to the first part that uses it', () => {
  const found = extract(
    new Map([
      ['ui/A.tsx', "<p>{t('Both')}</p>;\nt(name);"],
      ['features/console/b.ts', "t('Both'); rich(`Pools`, {});"],
      ['desktop/c.ts', "t('Both'); t('Pools'); t('Paused');"],
    ]),
  );
  expect(Object.fromEntries(found.messages)).toEqual({ Both: 'app', Pools: 'console', Paused: 'desktop' });
  expect(found.notLiteral).toEqual(['ui/A.tsx:2']);
});

test('placeholders are found inside plurals and tags', () => {
  expect(placeholders('{n, plural, one {# <b>{name}</b>} other {#}} left')).toBe('<b>,n,name');
  expect(placeholders('{open')).toBeUndefined();
});

test('every message is a literal in ICU syntax', () => {
  expect(notLiteral).toEqual([]);
  expect([...messages.keys()].filter((message) => placeholders(message) === undefined)).toEqual([]);
});

describe.each(translatedLanguages())('%s', (language) => {
  test.each(PARTS)('packed, %s.json gives each message its own text or none', (part) => {
    const catalogue = readCatalogue(language, part);
    const all = new Set(messages.keys());
    const seed = findSeed(all);
    const texts = new Map(unpack(pack(Object.fromEntries(catalogue), all, seed)));
    const wrong = [...all].filter(
      (message) => texts.get(messageKey(message, seed)) !== catalogue.get(message),
    );
    expect(wrong).toEqual([]);
  });

  test.each(PARTS)('%s.json translates exactly its messages (see "npm run messages")', (part) => {
    const catalogue = readCatalogue(language, part);
    const own = [...messages.keys()].filter((message) => messages.get(message) === part);
    expect({
      missing: own.filter((message) => !catalogue.get(message)),
      unused: [...catalogue.keys()].filter((message) => messages.get(message) !== part),
      otherPlaceholders: [...catalogue].filter(
        ([message, text]) => placeholders(message) !== placeholders(text),
      ),
    }).toEqual({ missing: [], unused: [], otherPlaceholders: [] });
  });
});
