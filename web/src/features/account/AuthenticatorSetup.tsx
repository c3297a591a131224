import { t } from '../../lib/i18n';
import { CopyField } from '../../ui';
import { QrCode } from './QrCode';

export function AuthenticatorSetup({ user, secret }: { user: string; secret: string }) {
  const account = encodeURIComponent(`${user}@${location.hostname}`);
  return (
    <>
      <p>{t('Scan this with an authenticator app, then enter the code that the app shows.')}</p>
      <QrCode
        text={`otpauth://totp/Holdfast:${account}?secret=${secret}&issuer=Holdfast`}
        label={t('QR code of the setup key')}
      />
      <div className="setup-key">
        <CopyField
          label={t('Setup key')}
          value={secret}
          hint={t('Enter it in the app if you cannot scan.')}
        />
      </div>
    </>
  );
}
