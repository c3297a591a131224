import { CircleCheck } from 'lucide-react';
import { useState } from 'react';
import { t } from '../../lib/i18n';
import { Button, EmptyState, Notice, Page } from '../../ui';
import type { Folder } from '../api';
import { countDecisions, folderStatus } from '../status';
import { ConflictCard } from './ConflictCard';
import { QuestionCard } from './QuestionCard';

/** Each conflict costs a request to the server. */
const PAGE_SIZE = 10;

export function ConflictsPage({ folders }: { folders: Folder[] }) {
  const [limit, setLimit] = useState(PAGE_SIZE);
  const conflicts = folders.flatMap(({ directory, conflicts }) =>
    conflicts.map(({ path }) => ({ directory, path })),
  );
  return (
    <Page title={t('Conflicts')}>
      {folders.some((folder) => ['paused', 'stopped'].includes(folderStatus(folder))) && (
        <Notice>{t('Conflicts in paused or stopped folders may be missing here.')}</Notice>
      )}
      {countDecisions(folders) === 0 && (
        <EmptyState icon={CircleCheck} title={t('Nothing needs your decision')} />
      )}
      {folders.map(
        (folder) =>
          folder.question && (
            <QuestionCard key={folder.directory} folder={folder} question={folder.question} />
          ),
      )}
      {conflicts.slice(0, limit).map((place) => (
        <ConflictCard key={`${place.directory}/${place.path}`} {...place} />
      ))}
      {conflicts.length > limit && (
        <Button onPress={() => setLimit(limit + PAGE_SIZE)}>{t('Show more')}</Button>
      )}
    </Page>
  );
}
