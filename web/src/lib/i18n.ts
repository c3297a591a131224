// The message catalogue. A message is English text in ICU syntax, and is also the key of its translations.
import { IntlMessageFormat } from 'intl-messageformat';
import { createElement, Fragment, type ReactNode } from 'react';
import { messageKey, unpack, type PackedCatalogue } from './message-key';

/** Each language's name in that language. */
export const LANGUAGES = { en: 'English', de: 'Deutsch' } as const;
export type Language = keyof typeof LANGUAGES;

/** The build packs the catalogues. The development server and the unit tests load them as they are. */
type Catalogue = Record<string, string> | PackedCatalogue;
type Part = 'app' | 'console' | 'desktop';

const CATALOGUES: Record<Exclude<Language, 'en'>, Record<Part, () => Promise<{ default: Catalogue }>>> = {
  de: {
    app: () => import('../locales/de/app.json'),
    console: () => import('../locales/de/console.json'),
    desktop: () => import('../locales/de/desktop.json'),
  },
};

const STORAGE_KEY = 'holdfast.language';

function isLanguage(code: string | null | undefined): code is Language {
  return Object.hasOwn(LANGUAGES, code ?? '');
}

/** The language that the user chose in this browser, if any. */
export function chosenLanguage(): Language | undefined {
  try {
    const stored = localStorage.getItem(STORAGE_KEY);
    return isLanguage(stored) ? stored : undefined;
  } catch {
    // The browser blocks storage.
    return undefined;
  }
}

/** Takes effect when the page is loaded again. `undefined` follows the browser. */
export function chooseLanguage(choice: Language | undefined): void {
  if (choice) localStorage.setItem(STORAGE_KEY, choice);
  else localStorage.removeItem(STORAGE_KEY);
}

/** The language of this page. */
export const language: Language =
  chosenLanguage() ?? navigator.languages.map((tag) => tag.split('-')[0]).find(isLanguage) ?? 'en';

const translations = new Map<string, string>();
const formats = new Map<string, IntlMessageFormat>();
/** The seed of the keys in `translations`, if they are hashes. All catalogues of a build have the same one. */
let seed: number | undefined;

function translate(message: string): string {
  return translations.get(seed === undefined ? message : messageKey(message, seed)) ?? message;
}

/** Modules translate while they are evaluated, so await this before importing them. If it fails, texts stay English. */
export async function loadCatalogue(part: Part): Promise<void> {
  document.documentElement.lang = language;
  if (language === 'en') return;
  try {
    const { default: catalogue } = await CATALOGUES[language][part]();
    if (Array.isArray(catalogue)) seed = catalogue[0];
    const entries = Array.isArray(catalogue) ? unpack(catalogue) : Object.entries(catalogue);
    for (const [key, text] of entries) translations.set(key, text);
  } catch (error) {
    console.warn('The translation could not be loaded', error);
  }
}

/** Plural forms follow the message's language, but numbers follow the browser's locale. */
const number = new Intl.NumberFormat();
const formatters = {
  getNumberFormat: (_locales?: Intl.LocalesArgument, options?: object) =>
    options ? new Intl.NumberFormat(undefined, options) : number,
  getDateTimeFormat: (_locales?: Intl.LocalesArgument, options?: Intl.DateTimeFormatOptions) =>
    new Intl.DateTimeFormat(undefined, options),
  getPluralRules: (_locales?: Intl.LocalesArgument, options?: Intl.PluralRulesOptions) =>
    new Intl.PluralRules(language, options),
};

function compiled(message: string): IntlMessageFormat {
  const text = translate(message);
  const format = formats.get(text) ?? new IntlMessageFormat(text, language, undefined, { formatters });
  formats.set(text, format);
  return format;
}

/**
 * A text in the page's language. `message` must be a string literal, so that the catalogue's test finds it.
 *
 * @example t('Moved {count, plural, one {# file} other {# files}} to {folder}', { count, folder })
 */
export function t(message: string, values?: Record<string, string | number>): string {
  return values ? String(compiled(message).format(values)) : translate(message);
}

/**
 * `t` for a sentence that contains elements. A tag's value is a function that wraps the tag's content.
 *
 * @example rich('Run <code>hf login</code> on {device}.', { code: (text) => <code>{text}</code>, device })
 */
export function rich(
  message: string,
  values: Record<string, ReactNode | ((content: ReactNode) => ReactNode)>,
): ReactNode {
  const join = (parts: ReactNode[]) => createElement(Fragment, null, ...parts);
  const entries = Object.entries(values).map(([name, value]) => [
    name,
    typeof value === 'function' ? (parts: ReactNode[]) => value(join(parts)) : value,
  ]);
  type Value = ReactNode | ((parts: ReactNode[]) => ReactNode);
  const filled = Object.fromEntries(entries) as Record<string, Value>;
  return join([compiled(message).format<ReactNode>(filled)].flat());
}
