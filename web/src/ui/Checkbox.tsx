import { Check, Minus } from 'lucide-react';
import type { ReactNode } from 'react';

/** The drawn box alone, for rows that handle selection themselves. */
export function CheckboxBox({ checked, mixed = false }: { checked: boolean; mixed?: boolean }) {
  return (
    <span className="checkbox-box" data-checked={checked || mixed || undefined} aria-hidden>
      {mixed ? <Minus size={12} /> : checked && <Check size={12} />}
    </span>
  );
}

interface CheckboxProps {
  isSelected: boolean;
  isIndeterminate?: boolean;
  isDisabled?: boolean;
  onChange: (isSelected: boolean) => void;
  'aria-label'?: string;
  children?: ReactNode;
}

export function Checkbox({
  isSelected,
  isIndeterminate = false,
  isDisabled,
  onChange,
  children,
  ...props
}: CheckboxProps) {
  return (
    <label className="checkbox">
      <input
        {...props}
        type="checkbox"
        checked={isSelected}
        disabled={isDisabled}
        onChange={(event) => onChange(event.target.checked)}
        ref={(input) => {
          if (input) input.indeterminate = isIndeterminate;
        }}
      />
      <CheckboxBox checked={isSelected} mixed={isIndeterminate} />
      {children}
    </label>
  );
}
