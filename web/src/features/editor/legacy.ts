// Writes text in an encoding such as Windows-1250 or GBK. Browsers only read these, so this inverts their decoder.

const tables = new Map<string, Map<string, number[]>>();

/** The characters of one and of two bytes. */
function tableOf(encoding: string): Map<string, number[]> {
  const decoder = new TextDecoder(encoding);
  const table = new Map<string, number[]>();
  function add(...bytes: number[]): boolean {
    const text = decoder.decode(Uint8Array.from(bytes));
    if (text.includes('\ufffd')) return false;
    if (!table.has(text)) table.set(text, bytes);
    return true;
  }
  const all = Array.from({ length: 256 }, (_, byte) => byte);
  for (const lead of all.filter((byte) => !add(byte))) for (const trail of all) add(lead, trail);
  return table;
}

/** Undefined if the encoding lacks one of the characters. */
export function encodeLegacy(text: string, encoding: string): Uint8Array<ArrayBuffer> | undefined {
  const table = tables.get(encoding) ?? tableOf(encoding);
  tables.set(encoding, table);
  const bytes: number[] = [];
  for (const character of text) {
    const found = table.get(character);
    if (!found) return undefined;
    bytes.push(...found);
  }
  return Uint8Array.from(bytes);
}

/** Whether reading and writing gives the same bytes. Some encodings have two codes for one character. */
export function roundTrips(bytes: Uint8Array, encoding: string): boolean {
  const written = encodeLegacy(new TextDecoder(encoding).decode(bytes), encoding);
  return written?.length === bytes.length && written.every((byte, index) => byte === bytes[index]);
}
