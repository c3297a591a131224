// The rules for public links, as owners and administrators see and change them.
import { t } from '../../lib/i18n';
import { Checkbox, Notice, Select, TextField } from '../../ui';
import './sharing.css';

export interface Rules {
  enabled: boolean;
  require_password: boolean;
  max_lifetime_seconds?: number | null;
}

const UNITS = { hours: 3600, days: 86_400 };
const UNIT_OPTIONS = [
  { value: 'hours', label: t('Hours') },
  { value: 'days', label: t('Days') },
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
  if (seconds % UNITS.days === 0)
    return t('{length, plural, one {# day} other {# days}}', { length: seconds / UNITS.days });
  if (seconds % UNITS.hours === 0)
    return t('{length, plural, one {# hour} other {# hours}}', { length: seconds / UNITS.hours });
  if (seconds % 60 === 0)
    return t('{length, plural, one {# minute} other {# minutes}}', { length: seconds / 60 });
  return t('{length, plural, one {# second} other {# seconds}}', { length: seconds });
}

export function isRestricted(rules: Rules): boolean {
  return !rules.enabled || rules.require_password || rules.max_lifetime_seconds != null;
}

export function describeRules({ enabled, require_password, max_lifetime_seconds: seconds }: Rules): string {
  if (!enabled) return t('Public links are turned off.');
  if (seconds == null) {
    return require_password
      ? t('Links need a password.')
      : t('Links are allowed, with no required password or expiry.');
  }
  const lifetime = formatLifetime(seconds);
  return require_password
    ? t('Links need a password and last at most {lifetime}.', { lifetime })
    : t('Links last at most {lifetime}.', { lifetime });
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
          {t('Allow public links')}
        </Checkbox>
        <Checkbox
          isSelected={value.require_password}
          isDisabled={!value.enabled}
          onChange={(require_password) => onChange({ ...value, require_password })}
        >
          {t('Require a password')}
        </Checkbox>
      </div>
      <div className="sharing-lifetime">
        <TextField
          label={t('Longest lifetime')}
          hint={t('Leave it empty for no limit.')}
          inputMode="decimal"
          isDisabled={!value.enabled}
          value={value.amount}
          validate={(text) =>
            text.trim() === '' || (/^\s*\d+(\.\d+)?\s*$/.test(text) && Number(text) >= 0.001)
              ? null
              : t('Enter a number above 0, such as 30.')
          }
          onChange={(amount) => onChange({ ...value, amount })}
        />
        <Select
          label={t('Unit')}
          isDisabled={!value.enabled}
          value={value.unit}
          options={UNIT_OPTIONS}
          onChange={(unit) => onChange({ ...value, unit })}
        />
      </div>
      <Notice tone="warning">
        {t(
          'Existing links that break these rules end for good. Relaxing the rules does not bring them back.',
        )}
      </Notice>
    </>
  );
}
