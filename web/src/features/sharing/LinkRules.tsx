// The rules for public links, as owners and administrators see and change them.
import { formatCount } from '../../lib/format';
import { Checkbox, Notice, Select, TextField } from '../../ui';
import './sharing.css';

export interface Rules {
  enabled: boolean;
  require_password: boolean;
  max_lifetime_seconds?: number | null;
}

const UNITS = { hours: 3600, days: 86_400 };
const UNIT_OPTIONS = [
  { value: 'hours', label: 'Hours' },
  { value: 'days', label: 'Days' },
] as const;

export interface RulesDraft extends Omit<Rules, 'max_lifetime_seconds'> {
  amount: string;
  unit: keyof typeof UNITS;
}

export function toDraft({ enabled, require_password, max_lifetime_seconds: seconds }: Rules): RulesDraft {
  const unit = seconds && seconds % UNITS.days !== 0 ? 'hours' : 'days';
  return { enabled, require_password, unit, amount: seconds ? String(seconds / UNITS[unit]) : '' };
}

/** The body of a change. A lifetime of 0 removes the limit. */
export function fromDraft({ enabled, require_password, amount, unit }: RulesDraft) {
  return { enabled, require_password, max_lifetime_seconds: Math.round(Number(amount) * UNITS[unit]) };
}

/** "30 days", "36 hours". Unlike `formatDuration`, it does not round. */
export function formatLifetime(seconds: number): string {
  const units = [
    ['day', UNITS.days],
    ['hour', UNITS.hours],
    ['minute', 60],
  ] as const;
  const [noun, length] = units.find(([, length]) => seconds % length === 0) ?? ['second', 1];
  return formatCount(seconds / length, noun);
}

export function isRestricted(rules: Rules): boolean {
  return !rules.enabled || rules.require_password || rules.max_lifetime_seconds != null;
}

export function describeRules({ enabled, require_password, max_lifetime_seconds: seconds }: Rules): string {
  if (!enabled) return 'Public links are turned off.';
  const terms = [
    require_password && 'need a password',
    seconds != null && `last at most ${formatLifetime(seconds)}`,
  ].filter(Boolean);
  return terms.length > 0
    ? `Links ${terms.join(' and ')}.`
    : 'Links are allowed, with no required password or expiry.';
}

export function LinkRulesFields({
  value,
  onChange,
}: {
  value: RulesDraft;
  onChange: (value: RulesDraft) => void;
}) {
  return (
    <>
      <div>
        <Checkbox isSelected={value.enabled} onChange={(enabled) => onChange({ ...value, enabled })}>
          Allow public links
        </Checkbox>
        <Checkbox
          isSelected={value.require_password}
          isDisabled={!value.enabled}
          onChange={(require_password) => onChange({ ...value, require_password })}
        >
          Require a password
        </Checkbox>
      </div>
      <div className="sharing-lifetime">
        <TextField
          label="Longest lifetime"
          hint="Leave it empty for no limit."
          inputMode="decimal"
          isDisabled={!value.enabled}
          value={value.amount}
          validate={(text) =>
            text.trim() === '' || (/^\s*\d+(\.\d+)?\s*$/.test(text) && Number(text) >= 0.001)
              ? null
              : 'Enter a number above 0, such as 30.'
          }
          onChange={(amount) => onChange({ ...value, amount })}
        />
        <Select
          label="Unit"
          isDisabled={!value.enabled}
          value={value.unit}
          options={UNIT_OPTIONS}
          onChange={(unit) => onChange({ ...value, unit })}
        />
      </div>
      <Notice tone="warning">
        Existing links that break these rules end for good. Relaxing the rules does not bring them back.
      </Notice>
    </>
  );
}
