import { ChevronLeft, ChevronRight, Download, X } from 'lucide-react';
import { useEffect, type ReactNode } from 'react';
import { Dialog, Heading, Modal, ModalOverlay } from 'react-aria-components';
import { startDownload, type Entry } from '../../api';
import { formatBytes, formatDateTime } from '../../lib/format';
import { IconButton, Name } from '../../ui';
import './preview.css';

export interface FrameProps {
  entry: Entry;
  downloadUrl: string | undefined;
  onClose: () => void;
  onPrevious?: () => void;
  onNext?: () => void;
  actions?: ReactNode;
  children: ReactNode;
}

/** The full-screen dialog around a preview. */
export function PreviewFrame({
  entry,
  downloadUrl,
  onClose,
  onPrevious,
  onNext,
  actions,
  children,
}: FrameProps) {
  useEffect(() => {
    function onKeyDown(event: KeyboardEvent) {
      const { target } = event;
      if (event.altKey || event.ctrlKey || event.metaKey || event.shiftKey) return;
      // Players use the arrow keys to seek, and a dialog on top has its own keys.
      if (!(target instanceof Element) || target instanceof HTMLMediaElement) return;
      if (target !== document.body && !target.closest('.preview')) return;
      if (event.key === 'ArrowLeft') onPrevious?.();
      if (event.key === 'ArrowRight') onNext?.();
    }
    addEventListener('keydown', onKeyDown, true);
    return () => removeEventListener('keydown', onKeyDown, true);
  }, [onPrevious, onNext]);

  return (
    <ModalOverlay className="preview-overlay" isOpen onOpenChange={onClose}>
      <Modal className="preview-modal">
        <Dialog className="preview">
          <div className="preview-header">
            <div className="grow">
              <Heading slot="title">
                <Name>{entry.name}</Name>
              </Heading>
              <p className="muted small truncate">
                {formatBytes(entry.bytes)}
                {entry.modified_ms !== undefined && ` · ${formatDateTime(entry.modified_ms)}`}
              </p>
            </div>
            <div className="preview-tools">
              {(onPrevious ?? onNext) && (
                <div className="preview-steps">
                  <IconButton
                    label="Previous file"
                    icon={ChevronLeft}
                    isDisabled={!onPrevious}
                    onPress={onPrevious}
                  />
                  <IconButton label="Next file" icon={ChevronRight} isDisabled={!onNext} onPress={onNext} />
                </div>
              )}
              {actions}
              {downloadUrl && (
                <IconButton
                  label="Download"
                  icon={Download}
                  onPress={() => startDownload(downloadUrl, entry.name)}
                />
              )}
            </div>
            <IconButton label="Close" icon={X} onPress={onClose} />
          </div>
          <div className="preview-body" role="region" aria-label="Preview" tabIndex={0}>
            {children}
          </div>
        </Dialog>
      </Modal>
    </ModalOverlay>
  );
}
