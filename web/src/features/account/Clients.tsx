// How to get and connect the clients.
import type { Profile, Schemas } from '../../api';
import { t } from '../../lib/i18n';
import { routes } from '../../lib/router';
import { CopyField, LinkButton, Notice } from '../../ui';
import { appAddress, reachable, shellWord } from './addresses';
import { ConnectApp } from './ConnectApp';
import { Installers } from './Installers';
import { Section } from './parts';

export function Clients({ user, account }: { user: Profile; account: Schemas['Account'] }) {
  const manage = (
    <LinkButton href={routes.account}>
      {user.guest ? t('Manage app passwords') : t('Manage passwords and keys')}
    </LinkButton>
  );
  return (
    <>
      <Section
        title={t('Sync on your computer')}
        description={t('The program hf keeps folders on your computer in sync with your spaces.')}
      >
        {account.sync_address ? (
          <>
            <Installers version={account.server_version} isAdministrator={user.role === 'administrator'} />
            <p>
              {t(
                'Then start Holdfast from the applications menu and enter the server address, or run the command.',
              )}
            </p>
            <CopyField label={t('Server address')} value={appAddress()} />
            <CopyField label={t('Command')} value={`hf setup ${shellWord(appAddress())}`} />
          </>
        ) : (
          <Notice>
            {t('This server does not offer syncing with hf. Ask your administrator to turn it on.')}
          </Notice>
        )}
      </Section>
      {account.nextcloud_apps && <ConnectApp user={user.name} />}
      <Section
        title={t('Phones and tablets')}
        description={t(
          'Open this address in the browser, and choose “Install app” or “Add to Home Screen” in its menu.',
        )}
      >
        <CopyField label={t('Web app address')} value={`${appAddress()}/`} />
      </Section>
      <Section
        title={t('Other programs')}
        description={
          user.guest
            ? t('Finder, Explorer and file apps connect over WebDAV with an app password.')
            : t(
                'Finder, Explorer and file apps connect over WebDAV with an app password. Backup tools connect over S3 with a key.',
              )
        }
        action={manage}
      >
        <CopyField label={t('WebDAV address')} value={`${appAddress()}/dav/`} />
        {!user.guest && <CopyField label={t('S3 endpoint')} value={reachable(account.s3_url)} />}
      </Section>
    </>
  );
}
