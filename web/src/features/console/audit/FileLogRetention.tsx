import { useState } from 'react';
import type { AdminSchemas } from '../../../api';
import { t } from '../../../lib/i18n';
import { Checkbox, Notice, TextField } from '../../../ui';
import { admin, ChangeDialog, fieldToBytes, SizeField, sizeField, type Size } from '../shared';

const DAY = 86_400;
const MB = 1e6;

export function RetentionDialog({
  settings,
  onClose,
}: {
  settings: AdminSchemas['FileLogSettings'];
  onClose: () => void;
}) {
  const [enabled, setEnabled] = useState(settings.enabled);
  const [days, setDays] = useState(
    settings.max_age_seconds > 0 ? String(settings.max_age_seconds / DAY) : '',
  );
  // The size is shown in whole MB, and keeps its exact value unless it is edited.
  const [edited, setSize] = useState<Size>();
  const size = edited ?? sizeField(Math.round(settings.max_bytes / MB) * MB);
  const body = {
    enabled,
    max_age_seconds: Math.round(Number(days) * DAY),
    max_bytes: edited ? fieldToBytes(edited) : settings.max_bytes,
  };
  const isShorter = (body.max_age_seconds || Infinity) < (settings.max_age_seconds || Infinity);
  const deletes = isShorter || (body.max_bytes ?? Infinity) < settings.bytes;
  return (
    <ChangeDialog
      title={t('File log retention')}
      submitLabel={t('Save')}
      danger={deletes}
      isSubmitDisabled={body.max_bytes === null}
      onSubmit={() => admin.PATCH('/v1/file-log', { body })}
      done={t('The retention is saved.')}
      onClose={onClose}
    >
      <Checkbox isSelected={enabled} onChange={setEnabled}>
        {t('Record file access')}
      </Checkbox>
      <TextField
        label={t('Days to keep entries')}
        hint={t('Leave it empty to keep entries of any age.')}
        inputMode="decimal"
        value={days}
        validate={(text) =>
          text === '' || (/^\d+(\.\d+)?$/.test(text) && Number(text) >= 1)
            ? null
            : t('Enter a number of at least 1.')
        }
        onChange={setDays}
      />
      <SizeField
        label={t('Largest size')}
        hint={t('Above it, the user with the most entries loses their oldest.')}
        value={size}
        onChange={setSize}
      />
      {deletes && <Notice tone="warning">{t('Entries beyond the new limits are deleted for good.')}</Notice>}
    </ChangeDialog>
  );
}
