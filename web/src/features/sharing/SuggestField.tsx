import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useId } from 'react';
import { FieldError, Input, Label, TextField } from 'react-aria-components';

interface SuggestFieldProps {
  label: string;
  value: string;
  onChange: (value: string) => void;
  /** Names the source of the suggestions in the query cache. */
  source: string;
  suggest: (text: string) => Promise<string[]>;
  isRequired?: boolean;
  placeholder?: string;
}

/** A text field that suggests names from the server. The list is native, so that phones show their own. */
export function SuggestField({ label, source, suggest, placeholder, ...props }: SuggestFieldProps) {
  const id = useId();
  const text = props.value.trim();
  const { data: names } = useQuery({
    queryKey: ['suggestions', source, text],
    queryFn: () => suggest(text),
    placeholderData: keepPreviousData,
  });
  return (
    <TextField {...props} className="field" autoComplete="off">
      <Label className="field-label">{label}</Label>
      <Input className="input" list={id} placeholder={placeholder} autoCapitalize="none" />
      <datalist id={id}>
        {names?.map((name) => (
          <option key={name} value={name} />
        ))}
      </datalist>
      <FieldError className="field-error" />
    </TextField>
  );
}
