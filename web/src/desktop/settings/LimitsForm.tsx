import { useMutation } from '@tanstack/react-query';
import { useState } from 'react';
import { Form } from 'react-aria-components';
import { t } from '../../lib/i18n';
import { Button, TextField, toast, toastError } from '../../ui';
import { call, type Limits } from '../api';

const FIELD = { className: 'grow', type: 'number', min: 1, max: 4_000_000, placeholder: t('No limit') };

const toField = (bytes: number | null) => (bytes === null ? '' : String(Math.round(bytes / 1000)));
const toBytes = (field: string) => (field === '' ? null : Number(field) * 1000);

export function LimitsForm({ limits }: { limits: Limits }) {
  const [up, setUp] = useState(toField(limits.up));
  const [down, setDown] = useState(toField(limits.down));
  const save = useMutation({
    mutationFn: () => call('set-limits', { up: toBytes(up), down: toBytes(down) }),
    onSuccess: () => toast(t('The limits are saved.')),
    onError: toastError,
  });
  return (
    <Form
      className="row field-row"
      onSubmit={(event) => {
        event.preventDefault();
        save.mutate();
      }}
    >
      <TextField {...FIELD} label={t('Upload in kB/s')} value={up} onChange={setUp} />
      <TextField {...FIELD} label={t('Download in kB/s')} value={down} onChange={setDown} />
      <Button type="submit" isPending={save.isPending}>
        {t('Save limits')}
      </Button>
    </Form>
  );
}
