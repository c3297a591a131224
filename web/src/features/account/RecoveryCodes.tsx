import { Download } from 'lucide-react';
import { startDownload } from '../../api';
import { Button } from '../../ui';

export function RecoveryCodes({ codes }: { codes: string[] }) {
  function download() {
    const text = `Holdfast recovery codes for ${location.host}\n\n${codes.join('\n')}\n`;
    startDownload(`data:text/plain;charset=utf-8,${encodeURIComponent(text)}`, 'holdfast-recovery-codes.txt');
  }
  return (
    <>
      <p>
        If you lose your phone, each of these codes signs you in once. Keep them in a safe place. They cannot
        be shown again.
      </p>
      <ul className="recovery-codes" aria-label="Recovery codes">
        {codes.map((code) => (
          <li key={code}>{code}</li>
        ))}
      </ul>
      <Button icon={Download} onPress={download}>
        Download the codes
      </Button>
    </>
  );
}
