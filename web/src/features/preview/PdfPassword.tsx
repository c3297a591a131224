import { Lock } from 'lucide-react';
import { useState } from 'react';
import { t } from '../../lib/i18n';
import { Button, EmptyState, Notice, TextField } from '../../ui';

export interface PasswordRequest {
  /** Hands the password to PDF.js, which decrypts the file in the browser. */
  submit: (password: string) => void;
  wasWrong: boolean;
}

export function PdfPassword({ submit, wasWrong }: PasswordRequest) {
  const [password, setPassword] = useState('');
  return (
    <form
      className="preview-password stack"
      onSubmit={(event) => {
        event.preventDefault();
        if (password === '') return;
        // The form is about to disappear, and the region needs the focus for its keys.
        event.currentTarget.closest<HTMLElement>('.preview-body')?.focus();
        submit(password);
      }}
    >
      <EmptyState icon={Lock} title={t('This PDF has a password.')} />
      <TextField
        label={t('Password')}
        hint={t('The password is not saved or sent to the server.')}
        type="password"
        // Browsers ignore "off", and would fill in or replace the account's saved password.
        autoComplete="one-time-code"
        autoFocus
        value={password}
        onChange={setPassword}
      />
      {wasWrong && <Notice tone="danger">{t('The password is wrong. Try again.')}</Notice>}
      <Button type="submit" variant="primary">
        {t('Open')}
      </Button>
    </form>
  );
}
