// Finds a text file's encoding and decodes it.

export interface Decoded {
  /** With the file's own line endings, and without a byte order mark. */
  text: string;
  /** A name from the Encoding Standard. */
  encoding: string;
  hasBom: boolean;
  /** Whether every byte was valid in the encoding. */
  isClean: boolean;
}

interface Options {
  /** The last character may be incomplete. */
  truncated?: boolean;
  /** The user's choice. */
  encoding?: string;
  languages?: readonly string[];
}

/** The encodings that Windows used for each language. */
const LANGUAGE_ENCODINGS: [RegExp, string][] = [
  [/^zh-(tw|hk|mo|hant)\b/i, 'big5'],
  [/^zh\b/, 'gb18030'],
  [/^ja\b/, 'shift_jis'],
  [/^ko\b/, 'euc-kr'],
  [/^(cs|hr|hu|pl|ro|sk|sl|sq|bs)\b/, 'windows-1250'],
  [/^(ru|uk|be|bg|mk|sr|kk)\b/, 'windows-1251'],
  [/^el\b/, 'windows-1253'],
  [/^(tr|az)\b/, 'windows-1254'],
  [/^he\b/, 'windows-1255'],
  [/^(ar|fa|ur)\b/, 'windows-1256'],
  [/^(et|lt|lv)\b/, 'windows-1257'],
  [/^vi\b/, 'windows-1258'],
  [/^th\b/, 'windows-874'],
];
const FALLBACK = 'windows-1252';
/** Added to chardet's confidence (0 to 100), which is low and unreliable for short texts. */
const LANGUAGE_BONUS = 40;
const FALLBACK_BONUS = 10;
const SAMPLE_BYTES = 32_768;
/** In UTF-16, far more of the bytes are NUL or invalid as UTF-8. */
const MAX_DAMAGED_SHARE = 0.1;

function decodeAs(bytes: Uint8Array, encoding: string, truncated: boolean): Decoded {
  const decode = (fatal: boolean) =>
    new TextDecoder(encoding, { fatal, ignoreBOM: true }).decode(bytes, { stream: truncated });
  let text: string;
  let isClean = true;
  try {
    text = decode(true);
  } catch {
    text = decode(false);
    isClean = false;
  }
  const hasBom = text.startsWith('\ufeff');
  return { text: hasBom ? text.slice(1) : text, encoding, hasBom, isClean };
}

const count = (text: string, pattern: RegExp) => text.length - text.replace(pattern, '').length;

/** The wrong byte order turns ASCII characters into others, and binary data gives control characters. */
function withoutBom(bytes: Uint8Array, truncated: boolean): Decoded | undefined {
  return ['utf-16le', 'utf-16be']
    .map((encoding) => decodeAs(bytes, encoding, truncated))
    .filter(({ text, isClean }) => isClean && !/[^\P{Cc}\t\n\r\f]|[\ufffe\uffff]/u.test(text))
    .map((decoded) => ({
      decoded,
      ascii: count(decoded.text, /[ -~\r\n]/g) + 4 * count(decoded.text, /[ \n]/g),
    }))
    .sort((a, b) => b.ascii - a.ascii)
    .find(({ ascii }) => ascii > 0)?.decoded;
}

/** Whether this is 8-bit text with a few NUL bytes, as a crash leaves in a log. `text` is decoded as UTF-8. */
function hasStrayNuls(text: string): boolean {
  if (/[^\P{Cc}\0\t\n\r\f]/u.test(text)) return false;
  return count(text, /[\0\ufffd]/g) <= text.length * MAX_DAMAGED_SHARE;
}

function standardName(name: string): string | undefined {
  try {
    return new TextDecoder(name).encoding;
  } catch {
    return undefined;
  }
}

async function legacy(bytes: Uint8Array, truncated: boolean, languages: readonly string[]): Promise<Decoded> {
  const start = Math.max(0, bytes.findIndex((byte) => byte > 0x7f) - 100);
  // Without the module, such as when offline, the languages decide alone.
  const matches = await import('chardet').then(
    ({ analyse }) => analyse(bytes.subarray(start, start + SAMPLE_BYTES)),
    () => [],
  );
  const scores = new Map<string, number>();
  for (const { name, confidence } of matches) {
    const encoding = standardName(name);
    if (encoding && !encoding.startsWith('utf-') && !scores.has(encoding)) scores.set(encoding, confidence);
  }
  const favour = (encoding: string, bonus: number) =>
    scores.set(encoding, (scores.get(encoding) ?? 0) + bonus);
  const hints = languages.flatMap(
    (tag) => LANGUAGE_ENCODINGS.find(([pattern]) => pattern.test(tag))?.[1] ?? [],
  );
  for (const encoding of new Set(hints)) favour(encoding, LANGUAGE_BONUS);
  favour(FALLBACK, FALLBACK_BONUS);
  for (const [encoding] of [...scores].sort((a, b) => b[1] - a[1])) {
    const decoded = decodeAs(bytes, encoding, truncated);
    if (decoded.isClean) return decoded;
  }
  return decodeAs(bytes, FALLBACK, truncated);
}

async function detect(bytes: Uint8Array, truncated: boolean, languages: readonly string[]) {
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return decodeAs(bytes, 'utf-16le', truncated);
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return decodeAs(bytes, 'utf-16be', truncated);
  const utf8 = decodeAs(bytes, 'utf-8', truncated);
  if (bytes.includes(0) && !hasStrayNuls(utf8.text)) return withoutBom(bytes, truncated);
  if (utf8.isClean || utf8.hasBom) return utf8;
  // Legacy text is seldom valid UTF-8 by chance, so this is UTF-8 with a few damaged bytes.
  if (count(utf8.text, /[\u0080-\ufffc]/g) > 2 * count(utf8.text, /\ufffd/g)) return utf8;
  return legacy(bytes, truncated, languages);
}

/** Returns undefined for binary data, unless an encoding is given. */
export async function decodeText(bytes: Uint8Array, options: Options = {}): Promise<Decoded | undefined> {
  const { truncated = false, encoding, languages = navigator.languages } = options;
  if (encoding) return decodeAs(bytes, encoding, truncated);
  const decoded = await detect(bytes, truncated, languages);
  // UTF-32 and some binary formats start like UTF-16.
  return decoded?.encoding.startsWith('utf-16') && decoded.text.includes('\0') ? undefined : decoded;
}

export function normalizeNewlines(text: string): string {
  return text.replace(/\r\n?/g, '\n');
}
