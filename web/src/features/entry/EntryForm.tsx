import type { ReactNode } from 'react';
import { Form } from 'react-aria-components';
import { Button, ErrorNotice } from '../../ui';

interface EntryFormProps {
  submitLabel: string;
  /** Another button on the page is the main one. */
  isSecondary?: boolean;
  request: { isPending: boolean; error: unknown };
  onSubmit: () => void;
  children?: ReactNode;
}

export function EntryForm({ submitLabel, isSecondary, request, onSubmit, children }: EntryFormProps) {
  return (
    <Form
      className="stack"
      onSubmit={(event) => {
        event.preventDefault();
        if (!request.isPending) onSubmit();
      }}
    >
      {children}
      <ErrorNotice error={request.error} />
      <Button type="submit" variant={isSecondary ? 'secondary' : 'primary'} isPending={request.isPending}>
        {submitLabel}
      </Button>
    </Form>
  );
}
