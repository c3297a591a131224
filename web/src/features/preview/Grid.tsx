// The cells of a CSV file or of a sheet.
import { useVirtualizer } from '@tanstack/react-virtual';
import { memo, useEffect, useMemo, useRef, type KeyboardEvent } from 'react';
import { t } from '../../lib/i18n';
import { hasMatch } from './find';
import { Marked, revealMark } from './Marked';
import { Region } from './states';

/** Up to this size all rows are in the page, where the browser can find and copy them. */
const WHOLE_CELLS = 20_000;
/** The height of a row with one line. */
const ROW_PIXELS = 28;
/** In characters. Longer text wraps. */
const COLUMN_WIDTH = { min: 6, max: 40 };
/** With a sign, brackets, a currency or a percent sign. */
const NUMBER = /^[-+(\p{Sc}\s]*\d[\d.,]*(E[-+]\d+)?[%)\p{Sc}\s]*$/u;

/** A, B, …, Z, AA, AB, … */
function columnName(index: number): string {
  return (index < 26 ? '' : columnName(Math.floor(index / 26) - 1)) + String.fromCharCode(65 + (index % 26));
}

/** The widths come from all rows, so that they do not change while the user scrolls. */
function columnWidths(rows: string[][]): number[] {
  const widths: number[] = [];
  for (const row of rows) {
    row.forEach((cell, column) => {
      // Capitals and East Asian characters are wider than digits.
      const start = cell.slice(0, COLUMN_WIDTH.max);
      const wide =
        (start.match(/\p{Lu}/gu)?.length ?? 0) / 3 + (start.match(/[\u2e80-\uffef]/g)?.length ?? 0);
      const width = Math.min(start.length + wide, COLUMN_WIDTH.max);
      widths[column] = Math.max(widths[column] ?? COLUMN_WIDTH.min, width);
    });
  }
  return widths;
}

interface RowProps {
  cells: string[] | undefined;
  /** The place in the table's body. */
  index: number;
  /** The number of the body's first row. */
  firstNumber: number;
  columns: number;
  pattern: RegExp | undefined;
  measure: ((element: HTMLElement | null) => void) | undefined;
}

const Row = memo(function Row({ cells, index, firstNumber, columns, pattern, measure }: RowProps) {
  return (
    <tr ref={measure} data-index={index} aria-rowindex={index + 2}>
      <th scope="row">{firstNumber + index}</th>
      {Array.from({ length: columns }, (_, column) => {
        const text = cells?.[column] ?? '';
        return (
          <td key={column} className={NUMBER.test(text) ? 'preview-number' : undefined}>
            {text && <Marked text={text} pattern={pattern} />}
          </td>
        );
      })}
    </tr>
  );
});

interface Props {
  /** They can differ in length. */
  rows: string[][];
  /** The first row names the columns, in place of letters. */
  hasHeading?: boolean;
  pattern: RegExp | undefined;
}

export function Grid({ rows, hasHeading = false, pattern }: Props) {
  const region = useRef<HTMLDivElement>(null);
  const widths = useMemo(() => columnWidths(rows), [rows]);
  const body = useMemo(() => rows.slice(hasHeading ? 1 : 0), [rows, hasHeading]);
  const firstMatch = useMemo(
    () => (pattern ? body.findIndex((row) => row.some((cell) => hasMatch(cell, pattern))) : -1),
    [body, pattern],
  );
  const isVirtual = body.length * (widths.length + 1) > WHOLE_CELLS;
  const virtualizer = useVirtualizer({
    enabled: isVirtual,
    count: body.length,
    getScrollElement: () => region.current,
    estimateSize: () => ROW_PIXELS,
    initialOffset: Math.max(0, firstMatch) * ROW_PIXELS,
    overscan: 8,
  });
  const items = virtualizer.getVirtualItems();
  const shown = isVirtual ? items.map(({ index }) => index) : [...body.keys()];
  const hasRows = shown.length > 0;
  useEffect(() => {
    const row = region.current?.querySelector<HTMLElement>(`[data-index="${firstMatch}"]`);
    revealMark(row ?? region.current);
  }, [firstMatch, hasRows]);

  /** The browser's own scrolling would stop at the first row that is higher than estimated. */
  function jump(event: KeyboardEvent) {
    if (!isVirtual || (event.key !== 'Home' && event.key !== 'End')) return;
    event.preventDefault();
    virtualizer.scrollToIndex(event.key === 'Home' ? 0 : body.length - 1, { align: 'end' });
  }

  const spacer = (height: number) => height > 0 && <tr aria-hidden style={{ height }} />;
  const cellWidth = (characters: number) => ({ width: `min(${characters}ch + 2 * var(--space-3), 55vw)` });
  return (
    <Region ref={region} className="preview-grid" onKeyDown={jump}>
      <table className="preview-table" aria-rowcount={body.length + 1}>
        <thead>
          <tr aria-rowindex={1}>
            <th scope="col" style={cellWidth(String(rows.length).length)}>
              <span className="visually-hidden">{t('Row')}</span>
            </th>
            {widths.map((width, column) => (
              <th key={column} scope="col" style={cellWidth(width)}>
                {hasHeading && rows[0]?.[column] ? (
                  <Marked text={rows[0][column]} pattern={pattern} />
                ) : (
                  columnName(column)
                )}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {spacer(items[0]?.start ?? 0)}
          {shown.map((index) => (
            <Row
              key={index}
              cells={body[index]}
              index={index}
              firstNumber={hasHeading ? 2 : 1}
              columns={widths.length}
              pattern={pattern}
              measure={isVirtual ? virtualizer.measureElement : undefined}
            />
          ))}
          {spacer(virtualizer.getTotalSize() - (items.at(-1)?.end ?? 0))}
        </tbody>
      </table>
    </Region>
  );
}
