import { Plus } from 'lucide-react';
import type { ReactNode } from 'react';
import type { AdminSchemas } from '../../../api';
import { t } from '../../../lib/i18n';
import { displayName, Notice } from '../../../ui';
import { DialogButton, ServerMessage, useCanChange } from '../shared';

export function NewButton({ label, dialog }: { label: string; dialog: (onClose: () => void) => ReactNode }) {
  return (
    useCanChange() && (
      <DialogButton icon={Plus} dialog={dialog}>
        {label}
      </DialogButton>
    )
  );
}

export function NameCell({ name, detail }: { name: string; detail: string }) {
  return (
    <div className="rule-text">
      {displayName(name)}
      <p className="muted small">{displayName(detail)}</p>
    </div>
  );
}

export function ReplaceNotice({ name }: { name: string }) {
  return (
    <Notice tone="warning">
      {t('“{name}” exists. Saving replaces its address and credentials for all buckets that use it.', {
        name: displayName(name),
      })}
    </Notice>
  );
}

export function TestResult({
  result,
  success,
}: {
  result?: AdminSchemas['TargetTestResult'];
  success: string;
}) {
  return (
    <div role="status">
      {result && (
        <Notice tone={result.error ? 'warning' : 'accent'}>
          {result.error ? (
            <>
              {t('The test failed.')} <ServerMessage>{result.error}</ServerMessage>
            </>
          ) : (
            success
          )}
        </Notice>
      )}
    </div>
  );
}
