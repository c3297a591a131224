// Finds text in a page that consists of pieces, and marks it.

/** Spaces are optional, because PDFs often position words without them. */
export function escapePattern(text: string): string {
  const words = text.normalize().split(/\s+/).filter(Boolean);
  return words.map((word) => word.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&')).join('\\s*');
}

/** Case does not matter. */
export function compilePattern(source: string): RegExp | undefined {
  return source ? new RegExp(source, 'giu') : undefined;
}

export const searchPattern = (query: string) => compilePattern(escapePattern(query));

export const hasMatch = (text: string, pattern: RegExp) => text.search(pattern) >= 0;

export interface Part {
  text: string;
  /** The number of the match that this text belongs to. */
  match?: number;
}

/** Splits each piece where a match begins or ends. A match can span pieces. */
export function splitAtMatches(pieces: string[], pattern: RegExp | undefined): Part[][] {
  const matches = pattern ? [...pieces.join('').matchAll(pattern)] : [];
  let next = 0;
  let offset = 0;
  return pieces.map((piece) => {
    const parts: Part[] = [];
    for (let at = 0; at < piece.length;) {
      const match = matches[next];
      const start = match ? match.index - offset : piece.length;
      const isInside = match !== undefined && start <= at;
      const end = isInside ? start + match[0].length : start;
      parts.push({ text: piece.slice(at, end), match: isInside ? next : undefined });
      if (isInside && end <= piece.length) next += 1;
      at = end;
    }
    offset += piece.length;
    return parts;
  });
}

/** Fills the element of each piece with its text and marks. Returns the first mark of the match `current`. */
export function markMatches(
  { elements, pieces }: { elements: HTMLElement[]; pieces: string[] },
  pattern: RegExp | undefined,
  current: number | undefined,
): HTMLElement | undefined {
  const marks: HTMLElement[] = [];
  for (const [index, parts] of splitAtMatches(pieces, pattern).entries()) {
    const nodes = parts.map(({ text, match }) => {
      const shown = text.replace('\n', '');
      if (match === undefined) return shown;
      const mark = document.createElement('mark');
      mark.textContent = shown;
      if (match === current) {
        mark.className = 'current';
        if (shown) marks.push(mark);
      }
      return mark;
    });
    elements[index]?.replaceChildren(...nodes);
  }
  return marks[0];
}
