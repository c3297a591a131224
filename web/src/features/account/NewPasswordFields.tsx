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
        label="New password"
        type="password"
        autoComplete="new-password"
        hint="At least 8 characters."
        minLength={8}
        isRequired
      />
      <TextField
        label="Repeat the new password"
        type="password"
        autoComplete="new-password"
        validate={(repeated) => (repeated === props.value ? null : 'The passwords differ.')}
        isRequired
      />
    </>
  );
}
