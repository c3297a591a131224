// A Vite plugin that replaces the English keys of the catalogues with short hashes, to keep the first page small.
import type { Plugin } from 'vite';
import { messageKey, type PackedCatalogue } from '../src/lib/message-key.ts';
import { extract, sourceFiles } from './messages.ts';

const CATALOGUE = /\/src\/locales\/[^/]+\/[^/]+\.json$/;

/** About five attempts are needed for 2,300 messages, and 1,700 for 5,000. */
const SEEDS_MAX = 10_000;

/** The first seed that gives each message a key of its own. */
export function findSeed(messages: ReadonlySet<string>): number {
  for (let seed = 0; seed < SEEDS_MAX; seed++) {
    const keys = new Set([...messages].map((message) => messageKey(message, seed)));
    if (keys.size === messages.size) return seed;
  }
  throw new Error('The keys of the messages collide. Raise KEY_LENGTH in src/lib/message-key.ts.');
}

/** Unused translations are left out, because their keys could collide. */
export function pack(
  catalogue: Record<string, string>,
  messages: ReadonlySet<string>,
  seed: number,
): PackedCatalogue {
  const used = Object.entries(catalogue).filter(([message]) => messages.has(message));
  return [seed, used.map(([message]) => messageKey(message, seed)).join(''), used.map(([, text]) => text)];
}

/** Keeps the messages of the files whose path below src matches `sources`. */
export function packCatalogues(sources: RegExp): Plugin {
  let messages = new Set<string>();
  let seed = 0;
  return {
    name: 'holdfast-pack-catalogues',
    apply: 'build',
    enforce: 'pre',
    buildStart() {
      const files = new Map([...sourceFiles()].filter(([name]) => sources.test(name)));
      // Messages without a translation count too, or they could get another message's text.
      messages = new Set(extract(files).messages.keys());
      seed = findSeed(messages);
    },
    transform: {
      filter: { id: CATALOGUE },
      handler: (json) => JSON.stringify(pack(JSON.parse(json) as Record<string, string>, messages, seed)),
    },
  };
}
