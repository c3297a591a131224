// Finds text in a page that consists of pieces, and marks it.

/** Case does not matter. Spaces are optional, because PDFs often position words without them. */
export function searchPattern(query: string): RegExp | undefined {
  const words = query.normalize().split(/\s+/).filter(Boolean);
  const escaped = words.map((word) => word.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'));
  return words.length > 0 ? new RegExp(escaped.join('\\s*'), 'giu') : undefined;
}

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
