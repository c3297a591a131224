// Reads CSV and TSV as spreadsheets write them.
import Papa from 'papaparse';

/** The same limits as the server has for a sheet. */
const MAX_ROWS = 10_000;
export const MAX_COLUMNS = 256;
const SAMPLE_ROWS = 20;

/** With `preview`, Papa Parse's fast mode would still split the whole text. */
const parse = (text: string, delimiter: string, preview: number) =>
  Papa.parse<string[]>(text, { delimiter, preview, newline: '\n', fastMode: false }).data;

/** The separator that gives the most rows the same number of columns. Commas come last: they also occur in numbers. */
function guessSeparator(text: string): string {
  const scored = ['\t', ';', ','].map((separator) => {
    const widths = parse(text, separator, SAMPLE_ROWS).map((row) => row.length);
    const alike = widths.map((width) => (width > 1 ? widths.filter((other) => other === width).length : 0));
    return { separator, score: Math.max(0, ...alike) };
  });
  return scored.sort((a, b) => b.score - a.score).find(({ score }) => score > 0)?.separator ?? ',';
}

/** `text` has "\n" as its line ending. If it is `truncated`, its last row is incomplete and is left out. */
export function parseTable(text: string, isTsv: boolean, truncated: boolean) {
  const declared = /^"?sep=(.)"?\n/i.exec(text);
  const body = text.slice(declared?.[0].length ?? 0).replace(/\n$/, '');
  const all = parse(body, declared?.[1] ?? (isTsv ? '\t' : guessSeparator(body)), MAX_ROWS + 1);
  if (truncated && all.length > 1 && all.length <= MAX_ROWS) all.pop();
  return {
    rows: all.slice(0, MAX_ROWS).map((row) => row.slice(0, MAX_COLUMNS)),
    hasMoreRows: all.length > MAX_ROWS,
    hasMoreColumns: all.some((row) => row.length > MAX_COLUMNS),
  };
}
