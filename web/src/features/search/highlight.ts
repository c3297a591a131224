// What the viewer marks in a result.
import { escapePattern } from '../preview/find';
import type { Result } from './results';

/** Scripts with case put spaces between words. Chinese and Thai, for example, do not. */
const WORD_CHARACTER = String.raw`[\p{LC}\p{N}]`;
const STARTS_WORD = new RegExp(`^${WORD_CHARACTER}`, 'u');
const ENDS_WORD = new RegExp(`${WORD_CHARACTER}$`, 'u');

/** The words and phrases of a search, without its filters, operators and excluded words. */
function typedWords(query: string): string[] {
  return (query.match(/(?:"[^"]*"|\S)+/g) ?? [])
    .filter((word) => !/^(-|[a-z]+:|(OR|AND)$)/.test(word))
    .map((word) => word.replaceAll('"', ''));
}

/** In a search for a phrase, neighbouring marks stay together, so that its words do not match alone. */
function markedWords(passage: Result['passage'], hasPhrase: boolean): string[] {
  const joins = (text: string) => hasPhrase && text.trim() === '';
  return passage
    .map(({ text, is_match }) => (is_match || joins(text) ? text : '\0'))
    .join('')
    .split('\0')
    .filter((word) => word.trim());
}

function wholeWord(word: string): string {
  const before = STARTS_WORD.test(word) ? `(?<!${WORD_CHARACTER})` : '';
  const after = ENDS_WORD.test(word) ? `(?!${WORD_CHARACTER})` : '';
  return before + escapePattern(word.replace(/^\*+|\*+$/g, '')) + after;
}

/** The source of a pattern, or an empty string. The passage has the document's own spelling, so its words are preferred. */
export function highlightSource(passage: Result['passage'], query: string): string {
  const marked = markedWords(passage, query.includes('"'));
  const words = (marked.length > 0 ? marked : typedWords(query)).map((word) => word.trim());
  return [...new Set(words)]
    .filter((word) => /[^*\s]/.test(word))
    .sort((a, b) => b.length - a.length)
    .map(wholeWord)
    .join('|');
}
