import { useState, type ReactNode } from 'react';
import { Button, FormDialog, toast } from '../../../ui';
import type { ButtonProps } from '../../../ui/Button';
import { refreshConsole, useCanChange } from './api';

/** A button that is disabled for a read-only administrator. */
export function ChangeButton({ isDisabled, ...props }: ButtonProps) {
  return <Button {...props} isDisabled={!useCanChange() || isDisabled} />;
}

interface DialogButtonProps extends Omit<Parameters<typeof ChangeButton>[0], 'onPress'> {
  dialog: (onClose: () => void) => ReactNode;
}

/** A button for a change that needs a dialog. */
export function DialogButton({ dialog, ...button }: DialogButtonProps) {
  const [isOpen, setIsOpen] = useState(false);
  return (
    <>
      <ChangeButton {...button} onPress={() => setIsOpen(true)} />
      {isOpen && dialog(() => setIsOpen(false))}
    </>
  );
}

interface ChangeDialogProps<T> {
  title: string;
  submitLabel: string;
  danger?: boolean;
  wide?: boolean;
  isSubmitDisabled?: boolean;
  /** If it rejects, the dialog stays open and shows the reason. */
  onSubmit: () => Promise<T>;
  /** The toast after a success. */
  done?: string | ((output: T) => string);
  onClose: () => void;
  children: ReactNode;
}

/** A form that makes one change and then refreshes the console. */
export function ChangeDialog<T>({ onSubmit, done, isSubmitDisabled, ...props }: ChangeDialogProps<T>) {
  const canChange = useCanChange();
  async function submit() {
    const output = await onSubmit().finally(refreshConsole);
    if (done) toast(typeof done === 'string' ? done : done(output));
  }
  return <FormDialog {...props} isSubmitDisabled={!canChange || isSubmitDisabled} onSubmit={submit} />;
}

type ConfirmChangeProps<T> = Omit<ChangeDialogProps<T>, 'submitLabel' | 'onSubmit'> & {
  confirmLabel: string;
  onConfirm: () => Promise<T>;
};

/** Asks before a destructive change. The children state its effect. */
export function ConfirmChange<T>(props: ConfirmChangeProps<T>) {
  const { confirmLabel, onConfirm, danger = true, children, ...rest } = props;
  return (
    <ChangeDialog {...rest} danger={danger} submitLabel={confirmLabel} onSubmit={onConfirm}>
      <div className="effect">{children}</div>
    </ChangeDialog>
  );
}
