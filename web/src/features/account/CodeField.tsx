import { t } from '../../lib/i18n';
import { TextField } from '../../ui';

/** The one-time code of an authenticator app. */
export function CodeField(props: { value: string; onChange: (value: string) => void; autoFocus?: boolean }) {
  return (
    <TextField
      {...props}
      label={t('6-digit code')}
      inputMode="numeric"
      autoComplete="one-time-code"
      onChange={(value) => props.onChange(value.replace(/\s/g, ''))}
      isRequired
    />
  );
}
