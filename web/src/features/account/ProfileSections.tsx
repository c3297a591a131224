// The user's display name and email address.
import { useMutation } from '@tanstack/react-query';
import { useState } from 'react';
import { accountQuery, api, queryClient, sessionQuery, unwrap, type Profile, type Schemas } from '../../api';
import { rich, t } from '../../lib/i18n';
import { Button, displayName, FormDialog, Notice, TextField, toast, toastError } from '../../ui';
import { shellWord } from './addresses';
import { Section } from './parts';

type Account = Schemas['Account'];

export function ProfileSections({ user, account }: { user: Profile; account: Account }) {
  const [isRenaming, setIsRenaming] = useState(false);
  // The dialog's first value. Undefined while it is closed.
  const [address, setAddress] = useState<string>();
  const pending = account.pending_address;
  const cancel = useMutation({
    mutationFn: () => unwrap(api.DELETE('/api/v1/account/pending-address')),
    onSuccess: () => queryClient.invalidateQueries(accountQuery),
    onError: toastError,
  });
  return (
    <>
      <Section
        title={t('Display name')}
        description={displayName(user.display_name || user.name)}
        action={
          !user.external &&
          !user.guest && <Button onPress={() => setIsRenaming(true)}>{t('Change name')}</Button>
        }
      />
      <Section
        title={t('Email address')}
        description={account.address ?? t('You have no email address.')}
        action={
          !user.external &&
          !user.guest && (
            <Button onPress={() => setAddress(account.address ?? '')}>
              {account.address ? t('Change address') : t('Add address')}
            </Button>
          )
        }
      >
        {user.external && (
          <p className="small muted">{t('Your organization manages your name and address.')}</p>
        )}
        {pending && (
          <>
            <Notice tone="warning">
              {account.mail_available
                ? t(
                    '{address} is not confirmed yet. Open the link that was sent to it. The link works for 24 hours.',
                    { address: pending },
                  )
                : rich(
                    '{address} is not confirmed, because this server sends no email. An administrator can set it with {command}.',
                    {
                      address: pending,
                      command: (
                        <code>{`holdfast user edit ${shellWord(user.name)} --email ${shellWord(pending)}`}</code>
                      ),
                    },
                  )}
            </Notice>
            <div className="row wrap">
              {account.mail_available && (
                <Button onPress={() => setAddress(pending)}>{t('Send the link again')}</Button>
              )}
              <Button isPending={cancel.isPending} onPress={() => cancel.mutate()}>
                {t('Cancel the change')}
              </Button>
            </div>
          </>
        )}
      </Section>
      {isRenaming && <NameDialog user={user} onClose={() => setIsRenaming(false)} />}
      {address !== undefined && (
        <AddressDialog account={account} initial={address} onClose={() => setAddress(undefined)} />
      )}
    </>
  );
}

function NameDialog({ user, onClose }: { user: Profile; onClose: () => void }) {
  const [name, setName] = useState(user.display_name);
  async function save() {
    await unwrap(api.PUT('/api/v1/account/display-name', { body: { name: name.trim() } }));
    await queryClient.invalidateQueries({ queryKey: sessionQuery.queryKey });
    toast(t('Your name is changed.'));
  }
  return (
    <FormDialog title={t('Change name')} submitLabel={t('Save')} onSubmit={save} onClose={onClose}>
      <TextField
        label={t('Display name')}
        hint={t('Other people see it in shares and comments. Your user name stays the same.')}
        autoComplete="name"
        value={name}
        onChange={setName}
        isRequired
        autoFocus
      />
    </FormDialog>
  );
}

function AddressDialog({
  account,
  initial,
  onClose,
}: {
  account: Account;
  initial: string;
  onClose: () => void;
}) {
  const [typed, setTyped] = useState(initial);
  const [current, setCurrent] = useState('');
  const address = typed.trim();
  const isRemoval = !address && !!account.address;
  async function save() {
    await unwrap(api.PUT('/api/v1/account/address', { body: { address, current } }));
    await queryClient.invalidateQueries(accountQuery);
    if (isRemoval) toast(t('Your email address is removed.'));
    else if (account.mail_available) toast(t('A confirmation link is on its way to {address}.', { address }));
  }
  return (
    <FormDialog
      title={account.address ? t('Change address') : t('Add address')}
      submitLabel={isRemoval ? t('Remove address') : t('Save')}
      danger={isRemoval}
      isSubmitDisabled={address === account.address}
      onSubmit={save}
      onClose={onClose}
    >
      <p>
        {account.mail_available
          ? t('A new address takes effect when you open the link that is sent to it.')
          : t(
              'This server sends no email, so a new address takes effect only when an administrator sets it.',
            )}
      </p>
      <TextField
        label={t('Email address')}
        hint={account.address ? t('Leave it empty to remove your address.') : undefined}
        type="email"
        autoComplete="email"
        value={typed}
        onChange={setTyped}
        isRequired={!account.address}
        autoFocus
      />
      <TextField
        label={t('Current password')}
        type="password"
        autoComplete="current-password"
        value={current}
        onChange={setCurrent}
        isRequired
      />
    </FormDialog>
  );
}
