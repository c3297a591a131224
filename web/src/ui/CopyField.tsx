import { Check, Copy } from 'lucide-react';
import { useEffect, useId, useRef, useState } from 'react';
import { t } from '../lib/i18n';
import { Button } from './Button';
import { toast } from './Toast';

interface CopyFieldProps {
  label: string;
  value: string;
  hint?: string;
  /** Wraps a long value over this many lines. */
  rows?: number;
}

/** A read-only value with a button that copies it. */
export function CopyField({ label, value, hint, rows }: CopyFieldProps) {
  const id = useId();
  const input = useRef<HTMLInputElement & HTMLTextAreaElement>(null);
  const Control = rows ? 'textarea' : 'input';
  const [copied, setCopied] = useState(false);

  useEffect(() => {
    if (!copied) return;
    const timer = setTimeout(() => setCopied(false), 2000);
    return () => clearTimeout(timer);
  }, [copied]);

  async function copy() {
    try {
      await navigator.clipboard.writeText(value);
      setCopied(true);
    } catch {
      input.current?.focus();
      input.current?.select();
      // eslint-disable-next-line @typescript-eslint/no-deprecated -- plain HTTP has no Clipboard API
      if (document.execCommand('copy')) setCopied(true);
      else toast(t('The browser did not allow copying. Copy the selected text yourself.'), { isError: true });
    }
  }

  return (
    <div className="field copy-field">
      <label className="field-label" htmlFor={id}>
        {label}
      </label>
      <div className="row">
        <Control
          rows={rows}
          id={id}
          ref={input}
          className="input"
          readOnly
          value={value}
          onFocus={() => input.current?.select()}
        />
        <Button icon={copied ? Check : Copy} onPress={() => void copy()}>
          {copied ? t('Copied') : t('Copy')}
        </Button>
      </div>
      {hint && <span className="field-hint">{hint}</span>}
    </div>
  );
}
