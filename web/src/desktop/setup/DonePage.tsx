import { t } from '../../lib/i18n';
import { Page } from '../../ui';
import type { Overview } from '../api';
import { accountName, Caption, folderTitle } from '../parts';

/** `hf setup` ends behind this page, so it makes no requests and shows no status. */
export function DonePage({ overview: { accounts, folders } }: { overview: Overview }) {
  return (
    <Page title={t('This computer is set up')}>
      {folders.map((folder) => (
        <div key={folder.directory} className="card">
          <Caption title={folderTitle(folder)}>{folder.directory}</Caption>
          {folder.state === 'paused' && <p>{t('This folder is paused. Resume it from the tray icon.')}</p>}
        </div>
      ))}
      <p>
        {t(
          'Files in these folders are synced in the background. The tray icon shows the progress. You can close this page.',
        )}
      </p>
      {accounts.map(
        (account) =>
          account.web && (
            <p key={account.id}>
              <a href={account.web}>{t('Open the web app')}</a>{' '}
              <span className="muted">{accountName(account)}</span>
            </p>
          ),
      )}
    </Page>
  );
}
