// Turns edited text back into a file like the one that was loaded.
import type { Decoded } from '../preview/decode';
import { encodeLegacy, roundTrips } from './legacy';

export const NEW_FILE: Decoded = { text: '', encoding: 'utf-8', hasBom: false, isClean: true };

/** Such an encoding is a guess, and lacks most characters. */
export function isLegacy({ encoding }: Decoded): boolean {
  return !encoding.startsWith('utf-');
}

/** The format that a legacy file is converted to. Excel reads a table as UTF-8 only if it has a byte order mark. */
export function unicodeFormat(original: Decoded, name: string): Decoded {
  return isLegacy(original) ? { ...original, encoding: 'utf-8', hasBom: /\.[ct]sv$/i.test(name) } : original;
}

/** Unchanged lines at the start and the end keep their endings. Other lines get the file's most common one. */
function restoreNewlines(text: string, original: string): string {
  const endings: string[] = original.match(/\r\n?|\n/g) ?? [];
  const uses = (ending: string) => endings.filter((other) => other === ending).length;
  const [usual = '\n'] = ['\n', '\r\n', '\r'].sort((a, b) => uses(b) - uses(a));
  const before = original.split(/\r\n?|\n/);
  const lines = text.split('\n');
  const shift = before.length - lines.length;
  let head = 0;
  while (head < lines.length && lines[head] === before[head]) head += 1;
  let tail = lines.length;
  while (tail > head && lines[tail - 1] === before[tail - 1 + shift]) tail -= 1;
  return lines
    .map((line, index) => {
      if (index === lines.length - 1) return line;
      const kept =
        index < head || shift === 0 ? endings[index] : index >= tail ? endings[index + shift] : usual;
      return line + (kept ?? usual);
    })
    .join('');
}

/** Writes UTF-8 or UTF-16. `text` has "\n" as its line ending, as a text area gives it. */
export function encodeText(text: string, original: Decoded): Uint8Array<ArrayBuffer> {
  const whole = (original.hasBom ? '\ufeff' : '') + restoreNewlines(text, original.text);
  if (!original.encoding.startsWith('utf-16')) return new TextEncoder().encode(whole);
  const view = new DataView(new ArrayBuffer(whole.length * 2));
  for (let index = 0; index < whole.length; index += 1) {
    view.setUint16(index * 2, whole.charCodeAt(index), original.encoding === 'utf-16le');
  }
  return new Uint8Array(view.buffer);
}

/**
 * Writes the file's own encoding. Unchanged text keeps its bytes, even if the encoding was guessed wrongly. Returns
 * undefined where that is not possible. `stored` is the content that `original` was read from.
 */
export function encodeLike(text: string, original: Decoded, stored: Uint8Array | undefined) {
  if (!isLegacy(original)) return encodeText(text, original);
  if (!stored || !roundTrips(stored, original.encoding)) return undefined;
  return encodeLegacy(restoreNewlines(text, original.text), original.encoding);
}
