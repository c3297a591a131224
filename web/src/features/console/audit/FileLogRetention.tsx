import { useState } from 'react';
import type { AdminSchemas } from '../../../api';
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
      title="File log retention"
      submitLabel="Save"
      danger={deletes}
      isSubmitDisabled={body.max_bytes === null}
      onSubmit={() => admin.PATCH('/v1/file-log', { body })}
      done="The retention is saved."
      onClose={onClose}
    >
      <Checkbox isSelected={enabled} onChange={setEnabled}>
        Record file access
      </Checkbox>
      <TextField
        label="Days to keep entries"
        hint="Leave it empty to keep entries of any age."
        inputMode="decimal"
        value={days}
        validate={(text) =>
          text === '' || (/^\d+(\.\d+)?$/.test(text) && Number(text) >= 1)
            ? null
            : 'Enter a number of at least 1.'
        }
        onChange={setDays}
      />
      <SizeField
        label="Largest size"
        hint="Above it, the user with the most entries loses their oldest."
        value={size}
        onChange={setSize}
      />
      {deletes && <Notice tone="warning">Entries beyond the new limits are deleted for good.</Notice>}
    </ChangeDialog>
  );
}
