import { Table2 } from 'lucide-react';
import { useState } from 'react';
import { Tab, TabList, TabPanel, Tabs } from 'react-aria-components';
import type { Schemas } from '../../api/types';
import { t } from '../../lib/i18n';
import { extension } from '../../lib/paths';
import { Badge, displayName, EmptyState } from '../../ui';
import { hasMatch } from './find';
import { Grid } from './Grid';
import { Omission, Region } from './states';

type Sheet = Schemas['PreviewSheet'];

interface Props {
  sheets: Sheet[];
  pattern: RegExp | undefined;
}

/** The first sheet with a match, or else the first. Hidden sheets come last. */
function firstSheet({ sheets, pattern }: Props): number {
  const ordered = [...sheets].sort((a, b) => Number(a.is_hidden) - Number(b.is_hidden));
  const matching =
    pattern &&
    ordered.find(({ name, rows }) =>
      [[name], ...rows].some((row) => row.some((cell) => hasMatch(cell, pattern))),
    );
  const sheet = matching ?? ordered[0];
  return sheet ? sheets.indexOf(sheet) : 0;
}

const revealTab = (tab: HTMLElement | null) => tab?.scrollIntoView({ block: 'nearest', inline: 'nearest' });

/** The server cannot read the number formats of these. */
const BINARY = ['xls', 'xlt', 'xlsb'];

export function SheetsView({ name, sheets, pattern }: Props & { name: string }) {
  const [index, setIndex] = useState(() => firstSheet({ sheets, pattern }));
  const { rows = [], is_cut: isCut = false } = sheets[index] ?? {};
  return (
    <Tabs className="preview-content" selectedKey={index} onSelectionChange={(key) => setIndex(Number(key))}>
      <Omission>
        {BINARY.includes(extension(name))
          ? t('This shows the values, without number formats, colours, comments, charts and pictures.')
          : t('This shows the values, without colours, comments, charts and pictures.')}
      </Omission>
      <TabList className="tab-list preview-tabs" aria-label={t('Sheets')}>
        {sheets.map(({ name, is_hidden: isHidden }, id) => (
          <Tab key={id} id={id} className="tab" ref={id === index ? revealTab : undefined}>
            {displayName(name)}
            {isHidden && <Badge>{t('Hidden')}</Badge>}
          </Tab>
        ))}
      </TabList>
      <TabPanel key={index} id={index} className="preview-content">
        {isCut && (
          <Omission>
            {t('Some cells of this sheet are left out. Download the file to see all of them.')}
          </Omission>
        )}
        {rows.some((row) => row.length > 0) ? (
          <Grid rows={rows} pattern={pattern} />
        ) : (
          <Region>{!isCut && <EmptyState icon={Table2} title={t('This sheet has no values')} />}</Region>
        )}
      </TabPanel>
    </Tabs>
  );
}
