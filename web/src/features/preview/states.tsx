import { Download, EyeOff } from 'lucide-react';
import { useEffect, useRef, type ComponentProps, type RefObject } from 'react';
import { startDownload } from '../../api/urls';
import { t } from '../../lib/i18n';
import { Button, EmptyState, Spinner } from '../../ui';
import type { Source } from './source';
import './preview.css';

type RegionProps = Omit<ComponentProps<'div'>, 'ref'> & { ref?: RefObject<HTMLDivElement | null> };

/** The scrolling area that holds a file's content. Toolbars go beside it. */
export function Region({ ref, className = '', ...props }: RegionProps) {
  const own = useRef<HTMLDivElement>(null);
  const box = ref ?? own;
  useEffect(() => {
    // The previous file's region had the focus, and the dialog needs it for its keys.
    if (document.activeElement === document.body && box.current?.closest('.preview')) box.current.focus();
  }, [box]);
  return (
    <div
      {...props}
      ref={box}
      className={`preview-body ${className}`}
      role="region"
      aria-label={t('Preview')}
      tabIndex={0}
    />
  );
}

/** Says what a preview leaves out. It goes above the region, where it stays in view. */
export function Omission({ children }: { children: string }) {
  return <p className="preview-omission small">{children}</p>;
}

export function Loading({ children }: { children?: string }) {
  return (
    <div className="preview-loading" role="status" aria-label={t('Loading')}>
      <Spinner size={28} />
      {children}
    </div>
  );
}

export function DownloadButton({ source }: { source: Source }) {
  const download = () => startDownload(source.downloadUrl ?? source.url, source.name);
  return (
    <Button variant="primary" icon={Download} onPress={download}>
      {t('Download file')}
    </Button>
  );
}

interface NoPreviewProps {
  source: Source;
  reason?: string;
  onRetry?: () => void;
}

export function NoPreview({ source, reason, onRetry }: NoPreviewProps) {
  return (
    <EmptyState
      icon={EyeOff}
      title={t('No preview')}
      actions={
        <>
          <DownloadButton source={source} />
          {onRetry && <Button onPress={onRetry}>{t('Try again')}</Button>}
        </>
      }
    >
      {reason ?? t('This kind of file cannot be shown here. Download it to open it in another app.')}
    </EmptyState>
  );
}
