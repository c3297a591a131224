import { t } from '../../lib/i18n';
import { TextField } from '../../ui';

export function NewPasswordFields(props: {
  value: string;
  onChange: (value: string) => void;
  autoFocus?: boolean;
}) {
  return (
    <>
      <TextField
        {...props}
        label={t('New password')}
        type="password"
        autoComplete="new-password"
        hint={t('At least 8 characters.')}
        minLength={8}
        isRequired
      />
      <TextField
        label={t('Repeat the new password')}
        type="password"
        autoComplete="new-password"
        validate={(repeated) => (repeated === props.value ? null : t('The passwords differ.'))}
        isRequired
      />
    </>
  );
}
