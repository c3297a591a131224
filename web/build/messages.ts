// Finds the messages in the source, and keeps the catalogues in src/locales in step with them.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, sep } from 'node:path';
import ts from 'typescript';

const SOURCE = join(import.meta.dirname, '../src');
const LOCALES = join(SOURCE, 'locales');

/** A message belongs to the first part that uses it. */
export const PARTS = ['app', 'console', 'desktop'] as const;
export type Part = (typeof PARTS)[number];
type Catalogue = Record<string, string>;

export interface Extraction {
  /** Each message, with the part that must translate it. */
  messages: Map<string, Part>;
  /** FILE:LINE of each call whose message is not a string literal. */
  notLiteral: string[];
}

/** The first arguments of `t` and `rich`. `files` has the text of each file by its path below src. */
export function extract(files: Map<string, string>): Extraction {
  const found: Extraction = { messages: new Map(), notLiteral: [] };
  for (const [name, text] of files) {
    const file = ts.createSourceFile(name, text, ts.ScriptTarget.Latest);
    const part = name.startsWith('features/console/')
      ? 'console'
      : name.startsWith('desktop/')
        ? 'desktop'
        : 'app';
    const visit = (node: ts.Node): void => {
      if (
        ts.isCallExpression(node) &&
        ts.isIdentifier(node.expression) &&
        ['t', 'rich'].includes(node.expression.text)
      ) {
        const [message] = node.arguments;
        if (!message || !ts.isStringLiteralLike(message)) {
          found.notLiteral.push(
            `${name}:${file.getLineAndCharacterOfPosition(node.getStart(file)).line + 1}`,
          );
        } else if (PARTS.indexOf(part) <= PARTS.indexOf(found.messages.get(message.text) ?? part)) {
          found.messages.set(message.text, part);
        }
      }
      ts.forEachChild(node, visit);
    };
    visit(file);
  }
  return found;
}

/** The app's source, without tests. */
export function sourceFiles(): Map<string, string> {
  const names = readdirSync(SOURCE, { recursive: true, encoding: 'utf8' }).filter(
    (name) => /\.tsx?$/.test(name) && !/\.(test|d)\.tsx?$/.test(name),
  );
  return new Map(names.map((name) => [name.replaceAll(sep, '/'), readFileSync(join(SOURCE, name), 'utf8')]));
}

/** The languages that have a catalogue. */
export function translatedLanguages(): string[] {
  const entries = readdirSync(LOCALES, { withFileTypes: true });
  return entries.filter((entry) => entry.isDirectory()).map((entry) => entry.name);
}

const catalogueFile = (language: string, part: Part) => join(LOCALES, language, `${part}.json`);
const readEntries = (file: string) => Object.entries(JSON.parse(readFileSync(file, 'utf8')) as Catalogue);

export function readCatalogue(language: string, part: Part): Map<string, string> {
  return new Map(readEntries(catalogueFile(language, part)));
}

/**
 * Sorts a language's translations into their parts, removes unused ones and prints the missing ones. Translations
 * in `extraFiles` replace the stored ones. Returns whether the catalogue is complete.
 */
export function updateCatalogue(language: string, extraFiles: string[]): boolean {
  const { messages, notLiteral } = extract(sourceFiles());
  const files = [...PARTS.map((part) => catalogueFile(language, part)), ...extraFiles];
  const known = new Map(files.flatMap(readEntries));
  const sorted = [...messages.keys()].sort();
  for (const part of PARTS) {
    const own = sorted.filter((message) => messages.get(message) === part && known.has(message));
    const catalogue = Object.fromEntries(own.map((message) => [message, known.get(message)]));
    writeFileSync(catalogueFile(language, part), `${JSON.stringify(catalogue, null, 2)}\n`);
  }
  const missing = sorted.filter((message) => !known.has(message));
  for (const place of notLiteral) console.error(`${place}: the message must be a string literal`);
  for (const message of missing) console.log(`Missing in ${language}: ${JSON.stringify(message)}`);
  return missing.length + notLiteral.length === 0;
}
