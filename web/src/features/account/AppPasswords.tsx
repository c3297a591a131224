import { KeyRound, Plus } from 'lucide-react';
import { useState } from 'react';
import { t } from '../../lib/i18n';
import { Button, CopyField, FormDialog, TextField } from '../../ui';
import { appAddress } from './addresses';
import { createAppPassword, revokeCredential, useCredentials } from './credentials';
import { RevocableRow, Rows, SecretDialog, Section } from './parts';

export function AppPasswords({ user }: { user: string }) {
  const credentials = useCredentials('app_password');
  // Undefined while the dialog is closed.
  const [name, setName] = useState<string>();
  const [password, setPassword] = useState<string>();
  const address = <CopyField label={t('WebDAV address')} value={`${appAddress()}/dav/`} />;

  async function create(label: string) {
    setPassword(await createAppPassword(label));
    setName(undefined);
  }

  return (
    <Section
      title={t('App passwords')}
      description={t('For Finder, Explorer and file apps on phones, which connect over WebDAV.')}
      action={
        <Button icon={Plus} onPress={() => setName('')}>
          {t('New app password')}
        </Button>
      }
    >
      {address}
      <Rows query={credentials} empty={t('You have no app passwords.')}>
        {(credential) => (
          <RevocableRow
            key={credential.id}
            icon={KeyRound}
            name={credential.name}
            createdMs={credential.created_ms}
            consequence={t('Apps that use this password lose access at once.')}
            onRevoke={() => revokeCredential(credential.id)}
          />
        )}
      </Rows>
      {name !== undefined && (
        <FormDialog
          title={t('New app password')}
          submitLabel={t('Create')}
          onClose={() => setName(undefined)}
          onSubmit={() => create(name)}
        >
          <TextField
            label={t('Name')}
            hint={t('Where you will use it, so that you can revoke it later.')}
            maxLength={64}
            value={name}
            onChange={setName}
            isRequired
            autoFocus
          />
        </FormDialog>
      )}
      {password && (
        <SecretDialog title={t('Your app password')} onClose={() => setPassword(undefined)}>
          {address}
          <CopyField label={t('User name')} value={user} />
          <CopyField
            label={t('App password')}
            value={password}
            hint={t('Copy it now. It cannot be shown again.')}
          />
        </SecretDialog>
      )}
    </Section>
  );
}
