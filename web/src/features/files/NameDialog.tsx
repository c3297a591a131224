import { useState } from 'react';
import { t } from '../../lib/i18n';
import { FormDialog, TextField } from '../../ui';

function nameProblem(name: string): string | undefined {
  if (name.includes('/')) return t('A name cannot contain a slash.');
  if (name === '.' || name === '..') return t('A name cannot be “.” or “..”.');
  return new TextEncoder().encode(name).length > 255
    ? t('This name is too long. The limit is 255 bytes.')
    : undefined;
}

interface NameDialogProps {
  title: string;
  submitLabel: string;
  initial?: string;
  /** The name to start with, if accepting it unchanged is a choice too. */
  suggestion?: string;
  isTaken?: (name: string) => boolean;
  onSubmit: (name: string) => unknown;
  onClose: () => void;
}

export function NameDialog({
  initial = '',
  suggestion = initial,
  isTaken,
  onSubmit,
  ...dialog
}: NameDialogProps) {
  const [name, setName] = useState(suggestion);
  const submit = async () => {
    if (name !== initial) await onSubmit(name.trim());
  };
  return (
    <FormDialog {...dialog} isSubmitDisabled={!name.trim()} onSubmit={submit}>
      <TextField
        label={t('Name')}
        autoFocus
        autoComplete="off"
        value={name}
        onChange={setName}
        validate={(value) =>
          isTaken?.(value.trim())
            ? t('This folder already has an item with this name.')
            : nameProblem(value.trim())
        }
        onFocus={({ target }) => {
          // Typing replaces the name and keeps the extension.
          const dot = name.lastIndexOf('.');
          if (name === suggestion) target.setSelectionRange(0, dot > 0 ? dot : name.length);
        }}
      />
    </FormDialog>
  );
}
