/** `Kim Lee <kim@example.net>`, as mail programs copy it. The name may be quoted, or be "Lee, Kim". */
const NAMED = /(?<=^|[\s,;])(?:"[^"]*"|[^<>;@"]*)\s*<([^<>\s]+)>/g;

/** The addresses in a typed or pasted list. Any other text is one name, which may have spaces and commas. */
export function splitRecipients(text: string): string[] {
  const words = text
    .replace(NAMED, ' $1 ')
    .split(/[\s,;]+/)
    .filter(Boolean);
  return words.every((word) => word.includes('@')) ? [...new Set(words)] : [text.trim()];
}
