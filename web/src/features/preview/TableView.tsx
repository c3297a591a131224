import { useMemo } from 'react';
import { t } from '../../lib/i18n';
import { extension } from '../../lib/paths';
import { Grid } from './Grid';
import type { Source } from './source';
import { Omission } from './states';
import { MAX_COLUMNS, parseTable } from './table';

export function TableView({ text, source, truncated }: { text: string; source: Source; truncated: boolean }) {
  const { rows, hasMoreRows, hasMoreColumns } = useMemo(
    () => parseTable(text, extension(source.name) === 'tsv', truncated),
    [text, source.name, truncated],
  );
  return (
    <>
      {(hasMoreRows || truncated) && (
        <Omission>
          {t('These are the first {count, number} rows. Download the file to see all of them.', {
            count: rows.length,
          })}
        </Omission>
      )}
      {hasMoreColumns && (
        <Omission>
          {t('These are the first {count, number} columns. Download the file to see all of them.', {
            count: MAX_COLUMNS,
          })}
        </Omission>
      )}
      <Grid rows={rows} hasHeading pattern={source.highlight} />
    </>
  );
}
