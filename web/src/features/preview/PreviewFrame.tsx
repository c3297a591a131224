import { ChevronLeft, ChevronRight, Download, Pencil, X } from 'lucide-react';
import { useEffect, type ReactNode } from 'react';
import { Dialog, Heading, Modal, ModalOverlay } from 'react-aria-components';
import { startDownload } from '../../api/urls';
import { formatBytes, formatDateTime } from '../../lib/format';
import { t } from '../../lib/i18n';
import { IconButton, Name } from '../../ui';
import { scrollsSideways, useSwipe } from './useSwipe';
import './preview.css';

export interface FrameProps {
  entry: { name: string; bytes: number; modified_ms?: number };
  downloadUrl: string | undefined;
  onClose: () => void;
  onPrevious?: () => void;
  onNext?: () => void;
  /** Adds an Edit button. */
  onEdit?: () => void;
  actions?: ReactNode;
  /** Shown beside the file, or over it on phones. */
  panel?: ReactNode;
  children: ReactNode;
}

/** The full-screen dialog around a preview. */
export function PreviewFrame({
  entry,
  downloadUrl,
  onClose,
  onPrevious,
  onNext,
  onEdit,
  actions,
  panel,
  children,
}: FrameProps) {
  const swipe = useSwipe(onPrevious, onNext);
  useEffect(() => {
    function onKeyDown(event: KeyboardEvent) {
      const { target } = event;
      if (event.altKey || event.ctrlKey || event.metaKey || event.shiftKey) return;
      // Players use the arrow keys to seek, and a dialog on top has its own keys.
      if (!(target instanceof Element) || target instanceof HTMLMediaElement) return;
      if (target !== document.body && !target.closest('.preview')) return;
      if (target.closest('input, textarea, select, [role=tab], .preview-panel')) return;
      if (scrollsSideways(target)) return;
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
                    label={t('Previous file')}
                    icon={ChevronLeft}
                    isDisabled={!onPrevious}
                    onPress={onPrevious}
                  />
                  <IconButton
                    label={t('Next file')}
                    icon={ChevronRight}
                    isDisabled={!onNext}
                    onPress={onNext}
                  />
                </div>
              )}
              {onEdit && <IconButton label={t('Edit')} icon={Pencil} onPress={onEdit} />}
              {actions}
              {downloadUrl && (
                <IconButton
                  label={t('Download')}
                  icon={Download}
                  onPress={() => startDownload(downloadUrl, entry.name)}
                />
              )}
            </div>
            <IconButton label={t('Close')} icon={X} onPress={onClose} />
          </div>
          <div className="preview-main">
            <div className="preview-content" {...swipe}>
              {children}
            </div>
            {panel && <div className="preview-panel">{panel}</div>}
          </div>
        </Dialog>
      </Modal>
    </ModalOverlay>
  );
}
