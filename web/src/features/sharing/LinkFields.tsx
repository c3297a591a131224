import { useState } from 'react';
import type { Schemas } from '../../api';
import { formatDateTime } from '../../lib/format';
import { t } from '../../lib/i18n';
import { Checkbox, Select, TextField } from '../../ui';
import { draftOf, endOfDay, type LinkDraft } from './link-draft';
import { formatLifetime } from './LinkRules';

/** The numbers are days. */
const EXPIRIES = [
  { value: '1', label: t('In 1 day') },
  { value: '7', label: t('In 7 days') },
  { value: '30', label: t('In 30 days') },
  { value: 'date', label: t('On a date') },
];

interface Props {
  kind: Schemas['LinkKind'];
  rules: Schemas['LinkRules'];
  /** The link that is being edited. */
  link?: Schemas['Link'];
  draft: LinkDraft;
  onChange: (draft: LinkDraft) => void;
}

export function LinkFields({ kind, rules, link, draft, onChange }: Props) {
  const initial = draftOf(link);
  const bind = (key: Exclude<keyof LinkDraft, 'removePassword'>) => ({
    value: draft[key],
    onChange: (value: string) => onChange({ ...draft, [key]: value }),
  });
  const sizeField = (key: 'fileMegabytes' | 'totalMegabytes', label: string) => {
    // A limit that was set through the API can be any number of bytes.
    const step = Number.isInteger(Number(initial[key])) ? 1 : 0.000001;
    return (
      <TextField
        {...bind(key)}
        label={label}
        type="number"
        placeholder={t('None')}
        min={step}
        max={1e9}
        step={step}
      />
    );
  };

  // The longest lifetime counts from the link's creation. A link without an expiry gets it.
  const [now] = useState(Date.now);
  const lifetime = rules.max_lifetime_seconds;
  const latest = lifetime === undefined ? Infinity : (link?.created_ms ?? now) + lifetime * 1000;
  const longest =
    lifetime === undefined
      ? t('Never')
      : link
        ? t('As late as allowed')
        : t('In {lifetime}', { lifetime: formatLifetime(lifetime) });
  const expiries = [
    ...(link?.expires_ms === undefined ? [] : [{ value: 'keep', label: formatDateTime(link.expires_ms) }]),
    { value: 'never', label: longest },
    ...EXPIRIES.filter(({ value }) => now + (value === 'date' ? 1 : Number(value)) * 86_400_000 < latest),
  ];
  function checkLastDay(date: string): string | null {
    if (endOfDay(date) < now) return t('Choose today or a later day.');
    return lifetime !== undefined && endOfDay(date) > latest
      ? t('Choose an earlier day. Links last at most {lifetime}.', { lifetime: formatLifetime(lifetime) })
      : null;
  }

  const hasPassword = link?.has_password ?? false;
  return (
    <>
      <TextField
        {...bind('label')}
        label={t('Label')}
        placeholder={t('Not shown to visitors')}
        maxLength={100}
        autoComplete="off"
      />
      <Select {...bind('expiry')} label={t('Expires')} options={expiries} />
      {draft.expiry === 'date' && (
        <TextField
          {...bind('date')}
          label={t('Last day')}
          type="date"
          max="9999-12-31"
          isRequired
          validate={checkLastDay}
        />
      )}
      <div>
        <TextField
          {...bind('password')}
          label={hasPassword ? t('New password') : t('Password')}
          type="password"
          placeholder={hasPassword ? t('Unchanged') : rules.require_password ? t('Required') : t('None')}
          isRequired={rules.require_password && !hasPassword}
          isDisabled={draft.removePassword}
          autoComplete="new-password"
          minLength={8}
        />
        {hasPassword && !rules.require_password && (
          <Checkbox
            isSelected={draft.removePassword}
            onChange={(removePassword) => onChange({ ...draft, removePassword })}
          >
            {t('Remove the password')}
          </Checkbox>
        )}
      </div>
      {kind === 'download' ? (
        <TextField
          {...bind('downloads')}
          label={initial.downloads ? t('Downloads left') : t('Download limit')}
          type="number"
          placeholder={t('None')}
          min={initial.downloads === '0' ? 0 : 1}
          max={1_000_000}
        />
      ) : (
        <>
          {sizeField('fileMegabytes', t('Limit for each file (MB)'))}
          {sizeField('totalMegabytes', t('Limit for all files (MB)'))}
        </>
      )}
    </>
  );
}
