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

/** The encodings that the user chose in the viewer, by the file's URL. The editor starts with the same one. */
export const chosenEncodings = new Map<string, string>();

interface Options {
  /** The last character may be incomplete. */
  truncated?: boolean;
  /** The user's choice. */
  encoding?: string;
  /** Asks the server. It is called only for text that is neither UTF-8 nor UTF-16. */
  guess?: () => Promise<string | undefined>;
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
/** With more bytes outside ASCII than this, the server's guess is more reliable than the user's language. */
const SHORT_BYTES = 16;
/** A Latin letter beside a letter of another script, as when German is read as Russian. */
const MIXED_WORD = /[a-z][^\P{L}\p{sc=Latin}]|[^\P{L}\p{sc=Latin}][a-z]/iu;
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

async function legacy(bytes: Uint8Array, options: Options): Promise<Decoded> {
  const { truncated = false, guess, languages = navigator.languages } = options;
  const local = languages
    .flatMap((tag) => LANGUAGE_ENCODINGS.find(([pattern]) => pattern.test(tag))?.[1] ?? [])
    .map((encoding) => decodeAs(bytes, encoding, truncated))
    .find(({ isClean }) => isClean);
  const isShort = bytes.filter((byte) => byte > 0x7f).length <= SHORT_BYTES;
  if (local && isShort && !MIXED_WORD.test(local.text)) return local;
  // GBK and GB18030 have the same decoder. The server may see Unicode in bytes that are not valid here.
  const guessed = (await guess?.())?.toLowerCase().replace('gbk', 'gb18030');
  if (guessed && !guessed.startsWith('utf-')) return decodeAs(bytes, guessed, truncated);
  return local ?? decodeAs(bytes, FALLBACK, truncated);
}

async function detect(bytes: Uint8Array, options: Options) {
  const { truncated = false } = options;
  if (bytes[0] === 0xff && bytes[1] === 0xfe) return decodeAs(bytes, 'utf-16le', truncated);
  if (bytes[0] === 0xfe && bytes[1] === 0xff) return decodeAs(bytes, 'utf-16be', truncated);
  const utf8 = decodeAs(bytes, 'utf-8', truncated);
  if (bytes.includes(0) && !hasStrayNuls(utf8.text)) return withoutBom(bytes, truncated);
  if (utf8.isClean || utf8.hasBom) return utf8;
  // Legacy text is seldom valid UTF-8 by chance, so this is UTF-8 with a few damaged bytes.
  if (count(utf8.text, /[\u0080-\ufffc]/g) > 2 * count(utf8.text, /\ufffd/g)) return utf8;
  return legacy(bytes, options);
}

/** Returns undefined for binary data, unless an encoding is given. */
export async function decodeText(bytes: Uint8Array, options: Options = {}): Promise<Decoded | undefined> {
  const { truncated = false, encoding } = options;
  if (encoding) return decodeAs(bytes, encoding, truncated);
  const decoded = await detect(bytes, options);
  // UTF-32 and some binary formats start like UTF-16.
  return decoded?.encoding.startsWith('utf-16') && decoded.text.includes('\0') ? undefined : decoded;
}

export function normalizeNewlines(text: string): string {
  return text.replace(/\r\n?/g, '\n');
}
