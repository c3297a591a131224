import { useMutation } from '@tanstack/react-query';
import { X } from 'lucide-react';
import type { ReactNode } from 'react';
import { Dialog as AriaDialog, Form, Heading, Modal, ModalOverlay } from 'react-aria-components';
import { useBack } from '../lib/back';
import { t } from '../lib/i18n';
import { Button, IconButton } from './Button';
import { ErrorNotice } from './States';

interface FrameProps {
  title: string;
  onClose: () => void;
  wide?: boolean;
  children: ReactNode;
}

function Frame({ title, onClose, wide, children }: FrameProps) {
  useBack(onClose);
  return (
    <ModalOverlay className="scrim" isOpen isDismissable onOpenChange={onClose}>
      <Modal className={wide ? 'modal modal-wide' : 'modal'}>
        <AriaDialog className="dialog">
          <div className="dialog-header">
            <Heading slot="title" className="grow dialog-title">
              {title}
            </Heading>
            <IconButton label={t('Close')} icon={X} onPress={onClose} />
          </div>
          {children}
        </AriaDialog>
      </Modal>
    </ModalOverlay>
  );
}

/** A modal dialog, or a bottom sheet on phones. It is open for as long as it is rendered, and Back closes it. */
export function Dialog({ footer, children, ...frame }: FrameProps & { footer?: ReactNode }) {
  return (
    <Frame {...frame}>
      <div className="dialog-body stack">{children}</div>
      {footer && <div className="dialog-footer">{footer}</div>}
    </Frame>
  );
}

interface FormDialogProps extends FrameProps {
  submitLabel: string;
  danger?: boolean;
  isSubmitDisabled?: boolean;
  /** The dialog closes when this resolves, and shows the error when it rejects. */
  onSubmit: () => Promise<unknown>;
}

export function FormDialog({
  submitLabel,
  danger,
  isSubmitDisabled,
  onSubmit,
  children,
  ...frame
}: FormDialogProps) {
  const submit = useMutation({ mutationFn: onSubmit });
  return (
    <Frame {...frame}>
      <Form
        className="dialog-form"
        onSubmit={(event) => {
          event.preventDefault();
          if (!submit.isPending) submit.mutate(undefined, { onSuccess: () => frame.onClose() });
        }}
      >
        <div className="dialog-body stack">
          {children}
          <ErrorNotice error={submit.error} />
        </div>
        <div className="dialog-footer">
          <Button onPress={frame.onClose}>{t('Cancel')}</Button>
          <Button
            type="submit"
            variant={danger ? 'danger' : 'primary'}
            isPending={submit.isPending}
            isDisabled={isSubmitDisabled}
          >
            {submitLabel}
          </Button>
        </div>
      </Form>
    </Frame>
  );
}

interface ConfirmDialogProps extends FrameProps {
  confirmLabel: string;
  danger?: boolean;
  onConfirm: () => Promise<unknown>;
}

export function ConfirmDialog({ confirmLabel, onConfirm, children, ...props }: ConfirmDialogProps) {
  return (
    <FormDialog {...props} submitLabel={confirmLabel} onSubmit={onConfirm}>
      <div>{children}</div>
    </FormDialog>
  );
}
