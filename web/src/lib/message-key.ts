// The form of a catalogue in the built app. The build (build/pack-catalogues.ts) and the app share it.

/** Keys do not compress, so each character adds about 0.7 kB to the first page. Four suffice for 5,000 messages. */
export const KEY_LENGTH = 4;

/** `keys` has `KEY_LENGTH` characters for each text, without separators. */
export type PackedCatalogue = [seed: number, keys: string, texts: string[]];

/** A short FNV-1a hash of a message. */
export function messageKey(message: string, seed: number): string {
  let hash = 0x811c9dc5 ^ seed;
  for (let index = 0; index < message.length; index++) {
    hash = Math.imul(hash ^ message.charCodeAt(index), 0x01000193);
  }
  return (hash >>> 0).toString(36).padStart(KEY_LENGTH, '0').slice(-KEY_LENGTH);
}

/** The texts by their keys. */
export function unpack([, keys, texts]: PackedCatalogue): [key: string, text: string][] {
  return texts.map((text, index) => [keys.slice(index * KEY_LENGTH, (index + 1) * KEY_LENGTH), text]);
}
