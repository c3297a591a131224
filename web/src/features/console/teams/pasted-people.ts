// Reads a list of people as it is copied from a mail program or a spreadsheet.

const ADDRESS = /[^\s<>()[\]",;:]+@[^\s<>()[\]",;:]+/g;

/** The pieces between commas and semicolons, each with its separator. Quotes protect both. */
const PIECE = /((?:"[^"]*"|[^,;])*)([,;]|$)/g;

const unquoted = (text: string) => text.replace(/^[\s"']+|[\s"']+$/g, '').replace(/\s+/g, ' ');
const addressesIn = (text: string) => (text.match(ADDRESS) ?? []).map(unquoted);

/** A row is one person, unless it has only addresses. A later address can be a deputy's. */
function fromRow(line: string): string[] {
  const cells = line.split('\t').map(unquoted).filter(Boolean);
  const addresses = addressesIn(line);
  if (addresses.length === 0) return [cells.join(' ')];
  return cells.every((cell) => cell.includes('@')) ? addresses : addresses.slice(0, 1);
}

function fromList(line: string): string[] {
  const pieces = [...line.matchAll(PIECE)];
  return pieces.flatMap(([, text = '', separator], index) => {
    // The name before an address in brackets is only a label, even if it looks like an address.
    const addresses = addressesIn(text.match(/<[^<>]*>/g)?.join(' ') ?? text);
    if (addresses.length > 0) return addresses;
    // Outlook writes `Doe, Jane <jane@example.org>` without quotes, and Doe may be somebody else's login.
    const isSurname = separator === ',' && /^\s*[^\s"<@][^"<@]*</.test(pieces[index + 1]?.[1] ?? '');
    return isSurname ? [] : [unquoted(text)];
  });
}

/** One entry for each person: the address if there is one, and otherwise the name. */
export function pastedPeople(text: string): string[] {
  const entries = text
    .split(/[\r\n]+/)
    .flatMap((line) => (line.includes('\t') ? fromRow(line) : fromList(line)));
  return [...new Set(entries.filter(Boolean))];
}
