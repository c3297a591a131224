import { t } from '../../../lib/i18n';
import { Select, TextField } from '../../../ui';

const UNITS = { MB: 1e6, GB: 1e9, TB: 1e12 };
const OPTIONS = (['MB', 'GB', 'TB'] as const).map((value) => ({ value, label: value }));

export interface Size {
  amount: string;
  unit: keyof typeof UNITS;
}

export function sizeField(bytes: number | null | undefined): Size {
  if (bytes === null || bytes === undefined) return { amount: '', unit: 'GB' };
  const unit = bytes >= UNITS.TB ? 'TB' : bytes >= UNITS.GB ? 'GB' : 'MB';
  return { amount: String(bytes / UNITS[unit]), unit };
}

/** Null for an empty field. */
export function fieldToBytes({ amount, unit }: Size): number | null {
  return amount.trim() === '' ? null : Math.round(Number(amount) * UNITS[unit]);
}

interface SizeFieldProps {
  label: string;
  hint?: string;
  value: Size;
  onChange: (value: Size) => void;
}

export function SizeField({ label, hint, value, onChange }: SizeFieldProps) {
  return (
    <div className="size-field">
      <TextField
        label={label}
        hint={hint}
        inputMode="decimal"
        value={value.amount}
        validate={(text) => (/^\s*(\d+(\.\d+)?)?\s*$/.test(text) ? null : t('Enter a number, such as 2.5.'))}
        onChange={(amount) => onChange({ ...value, amount })}
      />
      <Select
        label={t('Unit')}
        value={value.unit}
        options={OPTIONS}
        onChange={(unit) => onChange({ ...value, unit })}
      />
    </div>
  );
}
