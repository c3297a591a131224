import { Bug, Plus } from 'lucide-react';
import { t } from '../../lib/i18n';
import { Checkbox, LinkButton, Page, toastError } from '../../ui';
import { call, type Overview } from '../api';
import { Action, Section } from '../parts';
import { PauseAll } from '../PauseAll';
import { routes } from '../routes';
import { AccountCard } from './AccountCard';
import { LimitsForm } from './LimitsForm';

async function saveReport() {
  const { text } = await call('report', {});
  const href = URL.createObjectURL(new Blob([text], { type: 'text/plain' }));
  Object.assign(document.createElement('a'), { href, download: 'holdfast-report.txt' }).click();
}

export function SettingsPage({ overview }: { overview: Overview }) {
  const { accounts, folders, limits, autostart, version } = overview;
  const add = (
    <LinkButton icon={Plus} href={routes.signIn()}>
      {t('Add an account')}
    </LinkButton>
  );
  return (
    <Page title={t('Settings')} actions={<PauseAll folders={folders} />}>
      <Section title={t('Accounts and folders')} actions={add}>
        {accounts.map((account) => (
          <AccountCard key={account.id} overview={overview} account={account} />
        ))}
      </Section>
      <Section title={t('Speed limits')}>
        <LimitsForm key={`${limits.up} ${limits.down}`} limits={limits} />
      </Section>
      <Section title={t('This computer')}>
        <Checkbox
          isSelected={autostart}
          onChange={(enabled) => void call('set-autostart', { enabled }).catch(toastError)}
        >
          {t('Start Holdfast when I log in')}
        </Checkbox>
        <div className="row wrap">
          <p className="grow muted">
            {t('This is Holdfast {version}. A bug report contains file names, but no passwords or keys.', {
              version,
            })}
          </p>
          <Action icon={Bug} run={saveReport}>
            {t('Save a bug report')}
          </Action>
        </div>
      </Section>
    </Page>
  );
}
