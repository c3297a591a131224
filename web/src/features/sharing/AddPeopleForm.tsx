import { useMutation, useQueries } from '@tanstack/react-query';
import { X } from 'lucide-react';
import { useId, useRef, useState } from 'react';
import { Button as AriaButton, Form } from 'react-aria-components';
import { groupSubject, queryClient } from '../../api';
import { useDebounced } from '../../lib/hooks';
import { language, t } from '../../lib/i18n';
import { Button, ErrorNotice, Name, Notice, Select, TextField, toast } from '../../ui';
import { endOfDay } from './link-draft';
import { peopleQuery, type Invitation } from './queries';
import { splitRecipients } from './recipients';
import { personLabel, SuggestionList, useSuggestions, type Person } from './Suggestions';

const SUGGESTION_DELAY_MS = 150;

/** The server's limit. */
const MESSAGE_MAX = 1000;
/** Each address takes a request while the user types. */
const RECIPIENTS_MAX = 20;

/** Typed text is a login or an address, unless only a group has exactly that name. */
async function lookUp(text: string) {
  const found = await queryClient.query(peopleQuery(text)).catch(() => undefined);
  const exists = (subject: string) => found?.matches.some(({ user }) => user === subject);
  const subject = exists(groupSubject(text)) && !exists(text) ? groupSubject(text) : text;
  return { subject, isOutside: found?.can_invite ?? false };
}

interface Props<Role> {
  /** The first is preselected. */
  roles: readonly [{ value: Role; label: string }, ...{ value: Role; label: string }[]];
  submitLabel: string;
  /** Whether an outside address gets an invitation. */
  allowsGuests?: boolean;
  onAdd: (user: string, role: Role, invitation?: Invitation) => Promise<void>;
}

export function AddPeopleForm<Role extends string>({
  roles,
  submitLabel,
  allowsGuests = false,
  onAdd,
}: Props<Role>) {
  const id = useId();
  const input = useRef<HTMLInputElement>(null);
  // Arrow keys in the dialog's tabs keep their focus, and a phone's keyboard would cover the list of people.
  const [takesFocus] = useState(
    () => document.activeElement?.getAttribute('role') !== 'tab' && !matchMedia('(pointer: coarse)').matches,
  );
  const [text, setText] = useState('');
  const [chosen, setChosen] = useState<Person[]>([]);
  const [role, setRole] = useState(roles[0].value);
  const [message, setMessage] = useState('');
  const [lastDay, setLastDay] = useState('');
  const drop = (person: Person) => setChosen((all) => all.filter(({ user }) => user !== person.user));

  const typed = text.trim();
  const search = useDebounced(typed, SUGGESTION_DELAY_MS);
  const recipients = splitRecipients(typed);
  const isTooMany = recipients.length > RECIPIENTS_MAX;
  const lookups = useQueries({ queries: search === typed && !isTooMany ? recipients.map(peopleQuery) : [] });
  const found = recipients.length === 1 ? lookups[0]?.data : undefined;
  const guests = recipients.filter((_, index) => allowsGuests && lookups[index]?.data?.can_invite);
  const invites = guests.length > 0;
  const matches = found?.matches.filter((match) => !chosen.some(({ user }) => user === match.user)) ?? [];
  const suggestions = useSuggestions(typed, matches, (person) => {
    setChosen([...chosen, person]);
    setText('');
  });

  // After a failure, the form holds only the people who have no share yet.
  const add = useMutation({
    mutationFn: async (announced: string[]) => {
      if (isTooMany)
        throw new Error(t('Add at most {count, number} addresses at once.', { count: RECIPIENTS_MAX }));
      for (const person of chosen) {
        await onAdd(person.user, role);
        drop(person);
      }
      let shown = text;
      for (const [index, address] of recipients.entries()) {
        const { subject, isOutside } = await lookUp(address);
        if (allowsGuests && isOutside) {
          // No mail goes out before the form has said so.
          if (!announced.includes(address)) return;
          await onAdd(subject, role, { message, until_ms: lastDay ? endOfDay(lastDay) : undefined });
          toast(t('Shared with {address} as a guest.', { address }));
        } else await onAdd(subject, role);
        const [before, rest] = [shown, recipients.slice(index + 1).join(', ')];
        setText((current) => (current === before ? rest : current));
        shown = rest;
      }
      setMessage('');
      setLastDay('');
    },
  });

  return (
    <Form
      className="sharing-add"
      onSubmit={(event) => {
        event.preventDefault();
        suggestions.dismiss();
        if (!add.isPending) add.mutate(guests);
      }}
    >
      <div className="field sharing-people">
        <label className="field-label" htmlFor={id}>
          {t('Add people or groups')}
        </label>
        <div className="input sharing-chips">
          {chosen.map((person) => (
            <AriaButton
              key={person.user}
              className="sharing-chip"
              aria-label={t('Do not add {name}', { name: personLabel(person) })}
              onPress={() => {
                drop(person);
                input.current?.focus();
              }}
            >
              <Name>{personLabel(person)}</Name>
              <X size={14} aria-hidden />
            </AriaButton>
          ))}
          <input
            {...suggestions.fieldProps}
            id={id}
            ref={input}
            autoFocus={takesFocus}
            role="combobox"
            aria-expanded={suggestions.isOpen}
            placeholder={chosen.length === 0 ? t('Name or email address') : undefined}
            required={chosen.length === 0}
            autoComplete="off"
            autoCapitalize="none"
            spellCheck={false}
            value={text}
            onChange={(event) => {
              setText(event.target.value);
              if (add.isError) add.reset();
            }}
            onBlur={suggestions.dismiss}
            onKeyDown={(event) => {
              if (event.key === 'Backspace' && text === '' && !event.repeat) setChosen(chosen.slice(0, -1));
              else suggestions.fieldProps.onKeyDown(event);
            }}
          />
        </div>
        <SuggestionList {...suggestions.listProps} />
      </div>
      <Select label={t('Role')} value={role} options={roles} onChange={setRole} />
      <Button type="submit" variant="primary" isPending={add.isPending}>
        {invites ? t('Invite') : submitLabel}
      </Button>
      {invites && (
        <div className="stack sharing-add-status">
          <Notice tone="accent">
            {guests.length === 1
              ? t(
                  'An invitation will be mailed to {address}. As a guest, this person sees only what is shared with them.',
                  { address: guests.join() },
                )
              : t(
                  'Invitations will be mailed to {addresses}. As guests, they see only what is shared with them.',
                  { addresses: new Intl.ListFormat(language).format(guests) },
                )}
          </Notice>
          <div className="field">
            <label className="field-label" htmlFor={`${id}-message`}>
              {t('Message (optional)')}
            </label>
            <textarea
              id={`${id}-message`}
              className="input sharing-message"
              rows={2}
              dir="auto"
              maxLength={MESSAGE_MAX}
              value={message}
              onChange={(event) => setMessage(event.target.value)}
            />
          </div>
          <TextField
            label={t('Last day (optional)')}
            hint={t(
              'After it, the guest loses all access, also to what others have shared. Only the person who first invited the guest can change it.',
            )}
            type="date"
            max="9999-12-31"
            value={lastDay}
            onChange={setLastDay}
            validate={(day) => (endOfDay(day) < Date.now() ? t('Choose today or a later day.') : null)}
          />
        </div>
      )}
      <div className="sharing-add-status">
        <p className="field-hint" role="status">
          {found?.matches.length === 0 &&
            !invites &&
            !add.isError &&
            t('No suggestions. Enter the complete user name or email address.')}
        </p>
        <ErrorNotice error={add.error} />
      </div>
    </Form>
  );
}
