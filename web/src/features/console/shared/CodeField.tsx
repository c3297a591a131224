import { useId, type ReactNode } from 'react';

interface CodeFieldProps {
  label: string;
  value: string;
  onChange: (value: string) => void;
  rows?: number;
  isReadOnly?: boolean;
  isInvalid?: boolean;
  /** Shown below the field, as its description. */
  children?: ReactNode;
}

/** A text area for JSON, XML or PEM. */
export function CodeField({ label, value, onChange, rows = 14, ...props }: CodeFieldProps) {
  const id = useId();
  return (
    <div className="field">
      <label className="field-label" htmlFor={id}>
        {label}
      </label>
      <textarea
        id={id}
        className="input code-field"
        rows={rows}
        value={value}
        readOnly={props.isReadOnly}
        spellCheck={false}
        autoCapitalize="none"
        aria-invalid={props.isInvalid}
        aria-describedby={`${id}-note`}
        data-invalid={props.isInvalid || undefined}
        onChange={(event) => onChange(event.target.value)}
      />
      <div id={`${id}-note`} className="field-hint" aria-live="polite">
        {props.children}
      </div>
    </div>
  );
}
