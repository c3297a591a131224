import { useState } from 'react';
import { t } from '../../lib/i18n';
import { Button, TextField } from '../../ui';
import { DAY_MS, HOUR_MS } from './changes';

const SHORTCUTS = [
  [t('1 hour ago'), HOUR_MS],
  [t('1 day ago'), DAY_MS],
  [t('1 week ago'), 7 * DAY_MS],
] as const;

const parse = (text: string) => new Date(text).getTime() || undefined;

/** A local time in the format of a datetime-local input. */
function format(ms: number | undefined): string {
  if (ms === undefined) return '';
  return new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
}

/** Shows whole seconds. `value` keeps its milliseconds until the user edits it. */
export function TimeField({ value, onChange }: { value?: number; onChange: (ms?: number) => void }) {
  // A half-typed year does not survive `parse` and `format`.
  const [typed, setTyped] = useState('');
  const isTyped = parse(typed) === value;
  return (
    <>
      <TextField
        label={t('Date and time')}
        type="datetime-local"
        step={1}
        value={isTyped ? typed : format(value)}
        onChange={(text) => {
          setTyped(text);
          onChange(parse(text));
        }}
        isRequired
        validate={() => (isTyped && value && value > Date.now() ? t('Choose a time in the past.') : null)}
      />
      <div className="row wrap">
        {SHORTCUTS.map(([label, ms]) => (
          <Button key={label} onPress={() => onChange(Date.now() - ms)}>
            {label}
          </Button>
        ))}
      </div>
    </>
  );
}
