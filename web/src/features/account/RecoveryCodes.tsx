import { Download } from 'lucide-react';
import { startDownload } from '../../api';
import { t } from '../../lib/i18n';
import { Button } from '../../ui';

export function RecoveryCodes({ codes }: { codes: string[] }) {
  function download() {
    const heading = t('Holdfast recovery codes for {host}', { host: location.host });
    const text = `${heading}\n\n${codes.join('\n')}\n`;
    startDownload(`data:text/plain;charset=utf-8,${encodeURIComponent(text)}`, 'holdfast-recovery-codes.txt');
  }
  return (
    <>
      <p>
        {t(
          'If you lose your phone, each of these codes signs you in once. Keep them in a safe place. They cannot be shown again.',
        )}
      </p>
      <ul className="recovery-codes" aria-label={t('Recovery codes')}>
        {codes.map((code) => (
          <li key={code}>{code}</li>
        ))}
      </ul>
      <Button icon={Download} onPress={download}>
        {t('Download the codes')}
      </Button>
    </>
  );
}
