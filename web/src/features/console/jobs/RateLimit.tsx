import { Gauge } from 'lucide-react';
import { useState } from 'react';
import { formatBytes } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { TextField } from '../../../ui';
import { admin, ChangeButton, ChangeDialog, useAdminQuery } from '../shared';

const MB = 1e6;

function LimitDialog({ current, onClose }: { current: number; onClose: () => void }) {
  const [limit, setLimit] = useState(current > 0 ? String(current / MB) : '');
  return (
    <ChangeDialog
      title={t('Rate limit of jobs')}
      submitLabel={t('Save')}
      done={t('Rate limit saved')}
      onSubmit={() => admin.PUT('/v1/job-limit', { body: { bytes_per_s: Math.ceil(Number(limit) * MB) } })}
      onClose={onClose}
    >
      <p>
        {t(
          'A lower limit leaves more of the disks and the network to clients, and makes rebuilds take longer.',
        )}
      </p>
      <TextField
        label={t('MB per second on each host')}
        inputMode="decimal"
        hint={t('Leave it empty for the default rate.')}
        autoFocus
        value={limit}
        validate={(text) => (/^(\d+(\.\d+)?)?$/.test(text) ? null : t('Enter a number, such as 50.'))}
        onChange={setLimit}
      />
    </ChangeDialog>
  );
}

export function RateLimit() {
  const current = useAdminQuery('/v1/job-limit', {}).data?.bytes_per_s;
  const [isOpen, setOpen] = useState(false);
  if (current === undefined) return null;
  return (
    <>
      <ChangeButton icon={Gauge} onPress={() => setOpen(true)}>
        {current > 0 ? t('Rate limit: {size}/s', { size: formatBytes(current) }) : t('Rate limit: default')}
      </ChangeButton>
      {isOpen && <LimitDialog current={current} onClose={() => setOpen(false)} />}
    </>
  );
}
