import { Cloud, FolderPlus, UserRound } from 'lucide-react';
import { useState } from 'react';
import { t } from '../../lib/i18n';
import { Badge, Button, Checkbox, FormDialog, LinkButton } from '../../ui';
import { call, useCall, type Account, type Overview } from '../api';
import { FolderField } from '../FolderField';
import { accountName, Caption, Loaded } from '../parts';
import { routes } from '../routes';
import { FolderSettings } from './FolderSettings';

export function AccountCard({ overview, account }: { overview: Overview; account: Account }) {
  const [dialog, setDialog] = useState<'sign-out' | 'mount'>();
  const dialogProps = { account, onClose: () => setDialog(undefined) };
  const folders = overview.folders.filter((folder) => folder.account === account.id);
  return (
    <div className="card folder" role="group" aria-label={accountName(account)}>
      <div className="list-row">
        <UserRound className="muted" size={24} aria-hidden />
        <Caption title={accountName(account)}>
          {t('This computer is called {device}', { device: account.device })}
        </Caption>
        {account.is_signed_out && (
          <>
            <Badge tone="danger">{t('Signed out')}</Badge>
            <LinkButton variant="primary" href={routes.signIn(account.id)}>
              {t('Sign in again')}
            </LinkButton>
          </>
        )}
        <Button onPress={() => setDialog('sign-out')}>{t('Sign out')}</Button>
      </div>
      {folders.map((folder) => (
        <FolderSettings key={folder.directory} folder={folder} />
      ))}
      <div className="row wrap">
        <LinkButton icon={FolderPlus} href={routes.add(account.id)}>
          {t('Add a folder')}
        </LinkButton>
        {overview.can_mount && (
          <Button icon={Cloud} onPress={() => setDialog('mount')}>
            {t('Add files on demand')}
          </Button>
        )}
      </div>
      {dialog === 'sign-out' && <SignOutDialog {...dialogProps} />}
      {dialog === 'mount' && <MountDialog {...dialogProps} />}
    </div>
  );
}

interface DialogProps {
  account: Account;
  onClose: () => void;
}

function SignOutDialog({ account, onClose }: DialogProps) {
  const [hasFailed, setHasFailed] = useState(false);
  const [offline, setOffline] = useState(false);
  const signOut = () =>
    call('sign-out', { account: account.id, offline }).catch((error: unknown) => {
      setHasFailed(true);
      throw error;
    });
  return (
    <FormDialog
      title={t('Sign out {user}?', { user: account.user })}
      submitLabel={t('Sign out')}
      danger
      onSubmit={signOut}
      onClose={onClose}
    >
      <p>
        {t(
          'The account’s folders stop syncing, and their files stay on this computer. Files on demand upload their changes and are removed.',
        )}
      </p>
      {hasFailed && (
        <Checkbox isSelected={offline} onChange={setOffline}>
          {t(
            'Sign out without the server. This computer keeps its access until you revoke it in the web app.',
          )}
        </Checkbox>
      )}
    </FormDialog>
  );
}

function MountDialog({ account: { id: account }, onClose }: DialogProps) {
  const query = useCall('spaces', { account });
  const [typed, setTyped] = useState<string>();
  const folder = typed ?? query.data?.mount_folder ?? '';
  return (
    <FormDialog
      title={t('Add files on demand')}
      submitLabel={t('Add')}
      isSubmitDisabled={!folder}
      onSubmit={() => call('add-mount', { account, folder })}
      onClose={onClose}
    >
      <p>
        {t(
          'Shows all your spaces and shares in one folder. Files are downloaded when you open them, and your changes are uploaded.',
        )}
      </p>
      <Loaded query={query}>
        {() => (
          <FolderField
            label={t('Empty or new folder on this computer')}
            value={folder}
            newName={t('Cloud')}
            onChange={setTyped}
          />
        )}
      </Loaded>
    </FormDialog>
  );
}
