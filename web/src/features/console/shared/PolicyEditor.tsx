import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { unwrap, type AdminSchemas } from '../../../api';
import { asSentence } from '../../../lib/format';
import { useDebounced } from '../../../lib/hooks';
import { rich, t } from '../../../lib/i18n';
import { ErrorNotice, Notice } from '../../../ui';
import { admin, useCanChange } from './api';
import { CodeField } from './CodeField';
import { Status } from './Status';

type Verdict = AdminSchemas['PolicyVerdict'];

function VerdictNote({ verdict }: { verdict: Verdict }) {
  if (verdict.error != null) return <span className="field-error">{asSentence(verdict.error)}</span>;
  if (!verdict.public) return <Status tone="accent">{t('Valid policy')}</Status>;
  return (
    <Notice tone="warning">
      {rich('<strong>Public access.</strong> The policy is valid, and lets in anybody without a key.', {
        strong: (text) => <strong>{text}</strong>,
      })}
    </Notice>
  );
}

interface PolicyEditorProps {
  label?: string;
  value: string;
  onChange: (value: string) => void;
  /** The bucket that the policy is for. Leave it out for a policy for users. */
  bucket?: string;
}

/** A policy's JSON, which the server checks as it is typed. */
export function PolicyEditor({ label = t('Policy'), value, onChange, bucket }: PolicyEditorProps) {
  const document = useDebounced(value);
  const isEmpty = document.trim() === '';
  const check = useQuery({
    queryKey: ['policy-check', bucket, document],
    queryFn: () => unwrap(admin.POST('/v1/policy-check', { body: { document, bucket } })),
    enabled: !isEmpty,
    placeholderData: keepPreviousData,
    gcTime: 0,
  });
  const verdict = isEmpty ? undefined : check.data;
  return (
    <CodeField
      label={label}
      value={value}
      onChange={onChange}
      isReadOnly={!useCanChange()}
      isInvalid={Boolean(verdict?.error)}
    >
      {verdict ? <VerdictNote verdict={verdict} /> : t('An IAM policy in JSON. It is checked as you type.')}
      <ErrorNotice error={check.error} />
    </CodeField>
  );
}
