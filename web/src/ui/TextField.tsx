import type { Ref } from 'react';
import {
  TextField as AriaTextField,
  FieldError,
  Input,
  Label,
  Text,
  type TextFieldProps as AriaTextFieldProps,
} from 'react-aria-components';

interface TextFieldProps extends Omit<AriaTextFieldProps, 'className' | 'children'> {
  label: string;
  hint?: string;
  placeholder?: string;
  className?: string;
  /** Bounds for the types "number", "date" and "datetime-local". */
  min?: string | number;
  max?: string | number;
  /** For "datetime-local", in seconds. */
  step?: number;
  inputRef?: Ref<HTMLInputElement>;
}

export function TextField({
  label,
  hint,
  placeholder,
  className = '',
  min,
  max,
  step,
  inputRef,
  ...props
}: TextFieldProps) {
  return (
    <AriaTextField {...props} className={`field ${className}`}>
      <Label className="field-label">{label}</Label>
      <Input
        className="input"
        placeholder={placeholder}
        min={min}
        max={max}
        step={step}
        autoCapitalize="none"
        ref={inputRef}
      />
      {hint && (
        <Text slot="description" className="field-hint">
          {hint}
        </Text>
      )}
      <FieldError className="field-error" />
    </AriaTextField>
  );
}
