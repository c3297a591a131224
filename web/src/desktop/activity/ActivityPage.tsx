import { FolderPlus } from 'lucide-react';
import { t } from '../../lib/i18n';
import { EmptyState, LinkButton, Notice, Page } from '../../ui';
import type { Account, Overview } from '../api';
import { accountName, Section, STATUS_LOOKS } from '../parts';
import { PauseAll } from '../PauseAll';
import { routes } from '../routes';
import { overallStatus } from '../status';
import { FolderCard } from './FolderCard';
import { RecentChanges } from './RecentChanges';
import { Transfers } from './Transfers';

export function ActivityPage({ overview: { accounts, folders, recent } }: { overview: Overview }) {
  const status = overallStatus(folders);
  if (!status) {
    const add = (
      <LinkButton variant="primary" href={routes.add()}>
        {t('Add a folder')}
      </LinkButton>
    );
    return (
      <Page title={t('Activity')}>
        <EmptyState icon={FolderPlus} title={t('Nothing is synced yet')} actions={add} />
      </Page>
    );
  }
  const { label, tone, icon: Icon } = STATUS_LOOKS[status];
  const active = folders.filter(
    ({ state, transfers }) => (state === 'syncing' || state === 'problems') && transfers.length > 0,
  );
  return (
    <Page title={t('Activity')} actions={<PauseAll folders={folders} />}>
      <div className={`notice overall tone-${tone}`} role="status" aria-label={t('Overall status')}>
        <Icon size={24} aria-hidden />
        {label}
      </div>
      {accounts.map((account) => (
        <Update key={account.id} account={account} />
      ))}
      {active.length > 0 && <Transfers folders={active} />}
      <Section title={t('Folders')}>
        {folders.map((folder) => (
          <FolderCard key={folder.directory} folder={folder} />
        ))}
      </Section>
      <RecentChanges changes={recent} />
    </Page>
  );
}

function Update({ account }: { account: Account }) {
  if (!account.update) return null;
  const { version, url } = account.update;
  return (
    <Notice>
      {t('Holdfast {version} is available for {account}.', { version, account: accountName(account) })}{' '}
      {url ? (
        <a href={url} target="_blank" rel="noreferrer">
          {t('Download the update')}
        </a>
      ) : (
        t('Ask your administrator for it.')
      )}
    </Notice>
  );
}
