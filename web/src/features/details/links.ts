const WEB_ADDRESS = /\bhttps?:\/\/[^\s<>"“”„«»\p{C}]+/giu;
const PUNCTUATION = ".,;:!?'’";

/** Leaves out the punctuation of the sentence, and a bracket that was opened before the address. */
function trimEnd(match: string): string {
  const count = (character: string) => match.split(character).length;
  const unopened: Record<string, number> = { ')': count(')') - count('('), ']': count(']') - count('[') };
  let end = match.length;
  for (; ; end--) {
    const last = match.charAt(end - 1);
    const extra = unopened[last] ?? 0;
    if (extra > 0) unopened[last] = extra - 1;
    else if (!PUNCTUATION.includes(last)) return match.slice(0, end);
  }
}

/** The text in order, with each http or https address as an object. */
export function splitLinks(text: string): (string | { href: string })[] {
  const parts: (string | { href: string })[] = [];
  let done = 0;
  for (const { 0: match, index } of text.matchAll(WEB_ADDRESS)) {
    const href = trimEnd(match);
    if (!URL.canParse(href)) continue;
    parts.push(text.slice(done, index), { href });
    done = index + href.length;
  }
  return [...parts, text.slice(done)].filter((part) => part !== '');
}
