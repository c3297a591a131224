import { Download, EyeOff } from 'lucide-react';
import { startDownload } from '../../api';
import { Button, EmptyState, Spinner } from '../../ui';
import type { Source } from './source';

export function Loading() {
  return (
    <div className="preview-loading" role="status" aria-label="Loading">
      <Spinner size={28} />
    </div>
  );
}

export function NoPreview({ source, reason }: { source: Source; reason?: string }) {
  return (
    <EmptyState
      icon={EyeOff}
      title="No preview"
      actions={
        <Button variant="primary" icon={Download} onPress={() => startDownload(source.url, source.name)}>
          Download file
        </Button>
      }
    >
      {reason ?? 'This kind of file cannot be shown here. Download it to open it in another app.'}
    </EmptyState>
  );
}
