import { X } from 'lucide-react';
import type { ReactNode } from 'react';
import { Dialog, Heading, Modal, ModalOverlay } from 'react-aria-components';
import { useBack } from '../../lib/back';
import { t } from '../../lib/i18n';
import { IconButton, Name } from '../../ui';
import '../preview/preview.css';
import './editor.css';

interface Props {
  name: string;
  status?: string;
  actions?: ReactNode;
  onClose: () => void;
  children: ReactNode;
}

export function EditorFrame({ name, status, actions, onClose, children }: Props) {
  useBack(onClose);
  return (
    <ModalOverlay className="preview-overlay" isOpen onOpenChange={onClose}>
      <Modal className="preview-modal">
        <Dialog className="editor">
          <div className="preview-header">
            <div className="grow">
              <Heading slot="title">
                <Name>{name}</Name>
              </Heading>
              <p className="muted small truncate" role="status">
                {status}
              </p>
            </div>
            {actions}
            <IconButton label={t('Close editor')} icon={X} onPress={onClose} />
          </div>
          <div className="editor-body">{children}</div>
        </Dialog>
      </Modal>
    </ModalOverlay>
  );
}
