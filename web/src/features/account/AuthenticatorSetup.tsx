import { useMemo } from 'react';
import { encode } from 'uqr';
import { t } from '../../lib/i18n';
import { CopyField } from '../../ui';

/** Scanners need this many blank modules around a code. */
const QUIET_ZONE = 4;

function QrCode({ text }: { text: string }) {
  const { size, path } = useMemo(() => {
    const { size, data } = encode(text, { ecc: 'M', border: QUIET_ZONE });
    const squares = data.flatMap((row, y) => row.map((isDark, x) => (isDark ? `M${x} ${y}h1v1h-1z` : '')));
    return { size, path: squares.join('') };
  }, [text]);
  // Black on white in both themes, because some apps cannot read an inverted code.
  return (
    <svg
      className="qr-code"
      viewBox={`0 0 ${size} ${size}`}
      role="img"
      aria-label={t('QR code of the setup key')}
    >
      <rect width={size} height={size} fill="white" />
      <path d={path} fill="black" shapeRendering="crispEdges" />
    </svg>
  );
}

export function AuthenticatorSetup({ user, secret }: { user: string; secret: string }) {
  const account = encodeURIComponent(`${user}@${location.hostname}`);
  return (
    <>
      <p>{t('Scan this with an authenticator app, then enter the code that the app shows.')}</p>
      <QrCode text={`otpauth://totp/Holdfast:${account}?secret=${secret}&issuer=Holdfast`} />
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
