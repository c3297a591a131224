// Decodes the start of a file as text.

/** Returns undefined for binary data. `truncated` means that the last character may be incomplete. */
export function decodeText(bytes: Uint8Array, truncated: boolean): string | undefined {
  const decode = (encoding: string, fatal: boolean) =>
    new TextDecoder(encoding, { fatal }).decode(bytes, { stream: truncated });
  let text: string;
  if (bytes[0] === 0xff && bytes[1] === 0xfe) text = decode('utf-16le', false);
  else if (bytes[0] === 0xfe && bytes[1] === 0xff) text = decode('utf-16be', false);
  else {
    try {
      text = decode('utf-8', true);
    } catch {
      text = decode('windows-1252', false);
    }
  }
  return text.includes('\0') ? undefined : text.replace(/\r\n?/g, '\n');
}
