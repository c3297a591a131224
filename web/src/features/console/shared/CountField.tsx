import { t } from '../../../lib/i18n';
import { TextField } from '../../../ui';

interface CountFieldProps {
  label: string;
  hint?: string;
  placeholder?: string;
  min?: number;
  /** Null or undefined for an empty field. */
  value: number | null | undefined;
  onChange: (value: number | null) => void;
}

/** Takes a whole number, or nothing. */
export function CountField({ value, onChange, min = 0, ...props }: CountFieldProps) {
  return (
    <TextField
      {...props}
      inputMode="numeric"
      autoComplete="off"
      value={value?.toString() ?? ''}
      validate={(text) => (text !== '' && Number(text) < min ? t('Enter at least {min}.', { min }) : null)}
      onChange={(text) => {
        // Longer numbers would be rounded.
        if (/^\d{0,15}$/.test(text)) onChange(text === '' ? null : Number(text));
      }}
    />
  );
}
