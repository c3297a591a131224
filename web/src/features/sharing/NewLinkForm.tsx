import { useMutation } from '@tanstack/react-query';
import { Link2 } from 'lucide-react';
import { useState } from 'react';
import { Form } from 'react-aria-components';
import { api, queryClient, unwrap, type EntryKind, type Schemas, type Space } from '../../api';
import { Button, ErrorNotice, Notice, Select, TextField } from '../../ui';
import { describeRules, formatLifetime, isRestricted } from './LinkRules';
import { linksQuery } from './queries';

const KINDS = [
  { value: 'download', label: 'View and download' },
  { value: 'upload', label: 'Upload only' },
] as const;

/** The numbers are days. */
const EXPIRIES = [
  { value: 'never', label: 'Never' },
  { value: '1', label: 'In 1 day' },
  { value: '7', label: 'In 7 days' },
  { value: '30', label: 'In 30 days' },
  { value: 'date', label: 'On a date' },
];

/** A link without an expiry gets the longest lifetime, so that choice takes the place of "Never". */
function expiriesWithin(seconds: number | undefined) {
  if (seconds === undefined) return EXPIRIES;
  const shorter = EXPIRIES.filter(({ value }) => (value === 'date' ? 1 : Number(value)) * 86_400 < seconds);
  return [{ value: 'never', label: `In ${formatLifetime(seconds)}` }, ...shorter];
}

function checkLastDay(date: string, seconds = Infinity): string | null {
  const left = (expiryMs('date', date) ?? 0) - Date.now();
  if (left < 0) return 'Choose today or a later day.';
  return left > seconds * 1000
    ? `Choose an earlier day. Links last at most ${formatLifetime(seconds)}.`
    : null;
}

function expiryMs(expiry: string, date: string): number | undefined {
  if (expiry === 'never') return undefined;
  return expiry === 'date'
    ? new Date(`${date}T23:59:59`).getTime()
    : Date.now() + Number(expiry) * 86_400_000;
}

interface Props {
  space: Space;
  path: string;
  kind: EntryKind;
  rules: Schemas['LinkRules'];
  onCreated: (link: Schemas['CreatedLink']) => void;
}

export function NewLinkForm({ space, path, kind: entryKind, rules, onCreated }: Props) {
  const [kind, setKind] = useState<Schemas['LinkKind']>('download');
  const [expiry, setExpiry] = useState('never');
  const [date, setDate] = useState('');
  const [password, setPassword] = useState('');
  const [downloads, setDownloads] = useState('');
  const lifetime = rules.max_lifetime_seconds ?? undefined;
  const create = useMutation({
    mutationFn: () => {
      const body = {
        space: space.id,
        path,
        kind,
        password: password || undefined,
        expires_ms: expiryMs(expiry, date),
        downloads: kind === 'download' && downloads ? Number(downloads) : undefined,
      };
      return unwrap(api.POST('/api/v1/links', { body }));
    },
    onSuccess: async (link) => {
      await queryClient.invalidateQueries(linksQuery(space));
      onCreated(link);
    },
  });

  return (
    <Form
      className="stack"
      onSubmit={(event) => {
        event.preventDefault();
        if (!create.isPending) create.mutate();
      }}
    >
      <p className="muted">
        {kind === 'upload'
          ? 'Anyone with the link can add files to this folder, but cannot see what is in it.'
          : `Anyone with the link can download this ${entryKind}, without an account.`}
      </p>
      {isRestricted(rules) && <Notice>{describeRules(rules)}</Notice>}
      <div className="sharing-options">
        {entryKind === 'folder' && <Select label="Access" value={kind} options={KINDS} onChange={setKind} />}
        <Select label="Expires" value={expiry} options={expiriesWithin(lifetime)} onChange={setExpiry} />
        {expiry === 'date' && (
          <TextField
            label="Last day"
            type="date"
            max="9999-12-31"
            value={date}
            onChange={setDate}
            isRequired
            validate={(value) => checkLastDay(value, lifetime)}
          />
        )}
        <TextField
          label="Password"
          type="password"
          placeholder={rules.require_password ? 'Required' : 'None'}
          isRequired={rules.require_password}
          autoComplete="new-password"
          minLength={8}
          value={password}
          onChange={setPassword}
        />
        {kind === 'download' && (
          <TextField
            label="Download limit"
            type="number"
            placeholder="None"
            min={1}
            max={1_000_000}
            value={downloads}
            onChange={setDownloads}
          />
        )}
      </div>
      <ErrorNotice error={create.error} />
      <div>
        <Button type="submit" variant="primary" icon={Link2} isPending={create.isPending}>
          Create link
        </Button>
      </div>
    </Form>
  );
}
