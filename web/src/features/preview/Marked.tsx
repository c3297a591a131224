import { splitAtMatches } from './find';

/** A short word can match a long text very often, and each mark is an element. */
const MAX_PARTS = 2000;

/** Text in which the matches of `pattern` are marked. */
export function Marked({ text, pattern }: { text: string; pattern: RegExp | undefined }) {
  if (!pattern) return text;
  const [parts = []] = splitAtMatches([text], pattern);
  const marked = parts.slice(0, MAX_PARTS);
  return (
    <>
      {marked.map((part, index) =>
        part.match === undefined ? part.text : <mark key={index}>{part.text}</mark>,
      )}
      {text.slice(marked.reduce((length, part) => length + part.text.length, 0))}
    </>
  );
}

/** Scrolls to the first mark in an element. As a `ref`, it does so when the element appears. */
export function revealMark(element: HTMLElement | null): void {
  element?.querySelector('mark')?.scrollIntoView({ block: 'center', inline: 'center' });
}
