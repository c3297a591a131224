import { QrCode as QrCodeIcon } from 'lucide-react';
import { useState } from 'react';
import { t } from '../../lib/i18n';
import { Button, CopyField, FormDialog, Notice, TextField } from '../../ui';
import { appAddress } from './addresses';
import { createAppPassword } from './credentials';
import { SecretDialog, Section } from './parts';
import { QrCode } from './QrCode';

/** The Android app URL-decodes the values of a QR code and the iOS app does not, so no escaping suits both. */
const NEEDS_ESCAPING = /[&+%]/;

/** The iOS app needs the fields in this order. */
const loginUrl = (user: string, password: string) =>
  `nc://login/user:${user}&password:${password}&server:${appAddress()}`;

/** How to connect Nextcloud's apps. */
export function ConnectApp({ user }: { user: string }) {
  // Undefined while the dialog is closed.
  const [name, setName] = useState<string>();
  const [password, setPassword] = useState<string>();
  const offersQrCode = !NEEDS_ESCAPING.test(user + appAddress());

  async function create(label: string) {
    setPassword(await createAppPassword(label));
    setName(undefined);
  }

  return (
    <Section
      title={t('Connect a phone or another app')}
      description={t(
        'The Nextcloud apps for phones and computers are third-party apps that work with Holdfast.',
      )}
      action={
        offersQrCode && (
          <Button icon={QrCodeIcon} onPress={() => setName(t('Phone'))}>
            {t('Create a QR code')}
          </Button>
        )
      }
    >
      <ol className="steps">
        <li>{t('Install the Nextcloud app.')}</li>
        <li>
          {offersQrCode
            ? t('In the app, enter the address below. On a phone, you can scan a QR code instead.')
            : t('In the app, enter the address below.')}
        </li>
        <li>{t('If a browser opens, sign in there and approve the app.')}</li>
      </ol>
      <CopyField label={t('Address for the app')} value={appAddress()} />
      {appAddress().startsWith('http:') && (
        <Notice tone="warning">{t('Phones need an HTTPS address. Ask your administrator for one.')}</Notice>
      )}
      {name !== undefined && (
        <FormDialog
          title={t('Create a QR code')}
          submitLabel={t('Create')}
          onClose={() => setName(undefined)}
          onSubmit={() => create(name)}
        >
          <TextField
            label={t('Name')}
            hint={t('The code contains a new app password. You can revoke it later under this name.')}
            maxLength={64}
            value={name}
            onChange={setName}
            isRequired
            autoFocus
          />
        </FormDialog>
      )}
      {password && (
        <SecretDialog title={t('Scan this with the app')} onClose={() => setPassword(undefined)}>
          <p>{t('On the sign-in screen of the Nextcloud app, tap the QR code symbol.')}</p>
          <QrCode text={loginUrl(user, password)} label={t('QR code for the app')} />
          <Notice tone="warning">
            {t(
              'This code gives access to all your files until you revoke its app password. Keep it private.',
            )}
          </Notice>
        </SecretDialog>
      )}
    </Section>
  );
}
