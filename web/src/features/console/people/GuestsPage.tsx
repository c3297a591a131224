import { useState } from 'react';
import { Link } from 'react-aria-components';
import type { AdminSchemas } from '../../../api';
import { formatDateTime } from '../../../lib/format';
import { rich, t } from '../../../lib/i18n';
import { routes } from '../../../lib/router';
import { Checkbox, displayName, Name, Notice, Page, TextField } from '../../../ui';
import { endOfDay } from '../../sharing/link-draft';
import {
  admin,
  adminQuery,
  ChangeDialog,
  DialogButton,
  Loaded,
  PagedTable,
  Section,
  Status,
  useAdminQuery,
  type Column,
  type Tone,
} from '../shared';
import { userUrl } from './model';
import type { DialogProps } from './parts';

type Guest = AdminSchemas['GuestShown'];
type Policy = AdminSchemas['GuestPolicy'];

const STATES: Record<string, [Tone, string]> = {
  invited: ['neutral', t('Invited')],
  active: ['accent', t('Active')],
  ended: ['neutral', t('Ended')],
  not_allowed: ['warning', t('Not allowed')],
  disabled: ['warning', t('Disabled')],
};

function describePolicy({ enabled, domains = [] }: Policy): string {
  if (!enabled) return t('Guests are turned off.');
  return domains.length === 0
    ? t('Users can invite guests with any address.')
    : t('Users can invite guests with an address at {domains}.', { domains: domains.join(', ') });
}

function GuestRules() {
  const query = useAdminQuery('/v1/guest-policy', {});
  const mail = useAdminQuery('/v1/mail', {}).data;
  const policy = query.data;
  return (
    <Section
      title={t('Guest rules')}
      actions={
        policy && (
          <DialogButton dialog={(onClose) => <RulesDialog policy={policy} onClose={onClose} />}>
            {t('Change rules')}
          </DialogButton>
        )
      }
    >
      <Loaded query={query} rows={1}>
        {(loaded) => <p>{describePolicy(loaded)}</p>}
      </Loaded>
      {mail && !mail.settings && (
        <Notice tone="warning">
          {rich('Guests are invited by mail. <link>Set up a mail server</link> first.', {
            link: (text) => <Link href={routes.mail}>{text}</Link>,
          })}
        </Notice>
      )}
    </Section>
  );
}

function RulesDialog({ policy, onClose }: DialogProps & { policy: Policy }) {
  const [enabled, setEnabled] = useState(policy.enabled);
  const [text, setText] = useState(policy.domains?.join(', ') ?? '');
  const domains = text.split(/[\s,;]+/).filter(Boolean);
  return (
    <ChangeDialog
      title={t('Guest rules')}
      submitLabel={t('Save')}
      onSubmit={() => admin.PUT('/v1/guest-policy', { body: { enabled, domains } })}
      done={t('The guest rules are saved.')}
      onClose={onClose}
    >
      <Checkbox isSelected={enabled} onChange={setEnabled}>
        {t('Allow guests')}
      </Checkbox>
      <TextField
        label={t('Allowed domains')}
        hint={t('Separate them with commas. Subdomains are not included. Leave it empty to allow all.')}
        autoComplete="off"
        isDisabled={!enabled}
        value={text}
        onChange={setText}
      />
      <p className="muted">{t('Existing guests have no access while the rules forbid them.')}</p>
    </ChangeDialog>
  );
}

const nameOf = ({ email, name }: Guest) => displayName(email ?? name);
const endOf = ({ until_ms }: Guest) => (until_ms == null ? t('No end date') : formatDateTime(until_ms));

/** The local day, as a date field holds it. */
const dayOf = (ms: number) =>
  new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 10);

function EndDialog({ guest, onClose }: DialogProps & { guest: Guest }) {
  const stored = guest.until_ms == null ? '' : dayOf(guest.until_ms);
  const [day, setDay] = useState(stored);
  return (
    <ChangeDialog
      title={t('End date of {name}', { name: nameOf(guest) })}
      submitLabel={t('Save')}
      onSubmit={() =>
        admin.PATCH('/v1/guests/{user}', {
          params: { path: { user: guest.name } },
          body: { until_ms: day ? endOfDay(day) : null },
        })
      }
      done={t('The end date is saved.')}
      onClose={onClose}
    >
      <TextField
        label={t('Last day')}
        hint={t('After it, the guest loses all access. Leave it empty for no end.')}
        type="date"
        max="9999-12-31"
        autoFocus
        value={day}
        onChange={setDay}
      />
    </ChangeDialog>
  );
}

function State({ guest: { state } }: { guest: Guest }) {
  const [tone, label] = STATES[state] ?? ['neutral', state];
  return <Status tone={tone}>{label}</Status>;
}

const userLink = (user: string, label = user) => (
  <Link href={userUrl(user)}>
    <Name>{label}</Name>
  </Link>
);

const COLUMNS: Column<Guest>[] = [
  {
    title: t('Guest'),
    sort: nameOf,
    cell: (guest) => (
      <>
        {userLink(guest.name, nameOf(guest))}
        <div className="phone-only">
          <State guest={guest} />
          <p className="muted small">{endOf(guest)}</p>
        </div>
      </>
    ),
  },
  {
    title: t('State'),
    sort: ({ state }) => state,
    cell: (guest) => <State guest={guest} />,
    desktopOnly: true,
  },
  {
    title: t('Invited by'),
    sort: ({ invited_by }) => invited_by,
    cell: ({ invited_by }) => userLink(invited_by),
    desktopOnly: true,
  },
  { title: t('End date'), sort: ({ until_ms }) => until_ms, cell: endOf, desktopOnly: true },
  {
    title: t('Actions'),
    kind: 'actions',
    cell: (guest) => (
      <DialogButton
        aria-label={t('End date of {name}', { name: nameOf(guest) })}
        dialog={(onClose) => <EndDialog guest={guest} onClose={onClose} />}
      >
        {t('End date')}
      </DialogButton>
    ),
  },
];

export function GuestsPage() {
  return (
    <Page
      title={t('Guests')}
      description={t('People from outside whom users have invited. They see only what is shared with them.')}
    >
      <GuestRules />
      <PagedTable
        label={t('Guests')}
        searchLabel={t('Search guests')}
        empty={t('There are no guests.')}
        query={(page) => adminQuery('/v1/guests', { query: page })}
        columns={COLUMNS}
        rowKey={({ name }) => name}
      />
    </Page>
  );
}
