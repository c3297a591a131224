import { useState } from 'react';
import { FormDialog, TextField } from '../../ui';

function nameProblem(name: string): string | undefined {
  if (name.includes('/')) return 'A name cannot contain a slash.';
  if (name === '.' || name === '..') return 'A name cannot be “.” or “..”.';
  return new TextEncoder().encode(name).length > 255
    ? 'This name is too long. The limit is 255 bytes.'
    : undefined;
}

interface NameDialogProps {
  title: string;
  submitLabel: string;
  initial?: string;
  onSubmit: (name: string) => Promise<unknown>;
  onClose: () => void;
}

export function NameDialog({ initial = '', onSubmit, ...dialog }: NameDialogProps) {
  const [name, setName] = useState(initial);
  const submit = async () => name !== initial && onSubmit(name.trim());
  return (
    <FormDialog {...dialog} isSubmitDisabled={!name.trim()} onSubmit={submit}>
      <TextField
        label="Name"
        autoFocus
        autoComplete="off"
        value={name}
        onChange={setName}
        validate={(value) => nameProblem(value.trim())}
        onFocus={({ target }) => {
          // Typing replaces the name and keeps the extension.
          const dot = name.lastIndexOf('.');
          if (name === initial) target.setSelectionRange(0, dot > 0 ? dot : name.length);
        }}
      />
    </FormDialog>
  );
}
