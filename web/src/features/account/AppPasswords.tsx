import { KeyRound, Plus } from 'lucide-react';
import { useState } from 'react';
import { api, unwrap } from '../../api';
import { Button, CopyField, FormDialog, TextField } from '../../ui';
import { credentialsChanged, revokeCredential, useCredentials } from './credentials';
import { RevocableRow, Rows, SecretDialog, Section } from './parts';

export function AppPasswords({ user }: { user: string }) {
  const credentials = useCredentials('app_password');
  // Undefined while the dialog is closed.
  const [name, setName] = useState<string>();
  const [password, setPassword] = useState<string>();
  const address = <CopyField label="WebDAV address" value={`${location.origin}/dav/`} />;

  async function create(label: string) {
    const created = await unwrap(api.POST('/api/v1/account/app-passwords', { body: { name: label.trim() } }));
    await credentialsChanged();
    setName(undefined);
    setPassword(created.password);
  }

  return (
    <Section
      title="App passwords"
      description="For Finder, Explorer and file apps on phones, which connect over WebDAV."
      action={
        <Button icon={Plus} onPress={() => setName('')}>
          New app password
        </Button>
      }
    >
      {address}
      <Rows query={credentials} empty="You have no app passwords.">
        {(credential) => (
          <RevocableRow
            key={credential.id}
            icon={KeyRound}
            name={credential.name}
            createdMs={credential.created_ms}
            consequence="Apps that use this password lose access at once."
            onRevoke={() => revokeCredential(credential.id)}
          />
        )}
      </Rows>
      {name !== undefined && (
        <FormDialog
          title="New app password"
          submitLabel="Create"
          onClose={() => setName(undefined)}
          onSubmit={() => create(name)}
        >
          <TextField
            label="Name"
            hint="Where you will use it, so that you can revoke it later."
            maxLength={64}
            value={name}
            onChange={setName}
            isRequired
            autoFocus
          />
        </FormDialog>
      )}
      {password && (
        <SecretDialog title="Your app password" onClose={() => setPassword(undefined)}>
          {address}
          <CopyField label="User name" value={user} />
          <CopyField label="App password" value={password} hint="Copy it now. It cannot be shown again." />
        </SecretDialog>
      )}
    </Section>
  );
}
