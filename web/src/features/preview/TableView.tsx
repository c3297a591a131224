import { useMemo } from 'react';
import { t } from '../../lib/i18n';
import { extension } from '../../lib/paths';
import { Notice } from '../../ui';
import { parseTable } from './table';

export function TableView({ text, name, truncated }: { text: string; name: string; truncated: boolean }) {
  const { rows, columns, hasMoreRows, hasMoreColumns } = useMemo(
    () => parseTable(text, extension(name) === 'tsv', truncated),
    [text, name, truncated],
  );
  const [head = [], ...body] = rows;
  return (
    <>
      {hasMoreRows && (
        <Notice>
          {t('These are the first {count, number} rows. Download the file to see all of them.', {
            count: rows.length,
          })}
        </Notice>
      )}
      {hasMoreColumns && (
        <Notice>
          {t('These are the first {count, number} columns. Download the file to see all of them.', {
            count: columns,
          })}
        </Notice>
      )}
      <table className="preview-table">
        <thead>
          <tr>
            {head.map((cell, column) =>
              cell ? (
                <th key={column} scope="col">
                  {cell}
                </th>
              ) : (
                <td key={column} />
              ),
            )}
          </tr>
        </thead>
        <tbody>
          {body.map((row, index) => (
            <tr key={index}>
              {row.map((cell, column) => (
                <td key={column}>{cell}</td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </>
  );
}
