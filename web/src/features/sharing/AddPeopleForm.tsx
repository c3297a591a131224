import { useMutation, useQuery } from '@tanstack/react-query';
import { X } from 'lucide-react';
import { useId, useRef, useState } from 'react';
import { Button as AriaButton, Form } from 'react-aria-components';
import { groupSubject, queryClient, type Role, type Space } from '../../api';
import { useDebounced } from '../../lib/hooks';
import { t } from '../../lib/i18n';
import { Button, ErrorNotice, Name, Select } from '../../ui';
import { peopleQuery, putShare, ROLES } from './queries';
import { personLabel, SuggestionList, useSuggestions, type Person } from './Suggestions';

const SUGGESTION_DELAY_MS = 150;

/** Typed text is a login or an address, unless only a group has exactly that name. */
async function subjectOf(text: string): Promise<string> {
  const found = await queryClient.query(peopleQuery(text)).catch(() => undefined);
  const exists = (subject: string) => found?.matches.some(({ user }) => user === subject);
  return exists(groupSubject(text)) && !exists(text) ? groupSubject(text) : text;
}

export function AddPeopleForm({ space, path }: { space: Space; path: string }) {
  const id = useId();
  const input = useRef<HTMLInputElement>(null);
  // Arrow keys in the dialog's tabs keep their focus, and a phone's keyboard would cover the list of people.
  const [takesFocus] = useState(
    () => document.activeElement?.getAttribute('role') !== 'tab' && !matchMedia('(pointer: coarse)').matches,
  );
  const [text, setText] = useState('');
  const [chosen, setChosen] = useState<Person[]>([]);
  const [role, setRole] = useState<Role>('viewer');
  const drop = (person: Person) => setChosen((all) => all.filter(({ user }) => user !== person.user));

  const typed = text.trim();
  const search = useDebounced(typed, SUGGESTION_DELAY_MS);
  const { data } = useQuery({ ...peopleQuery(search), enabled: search !== '' });
  const found = search === typed ? data : undefined;
  const matches = found?.matches.filter((match) => !chosen.some(({ user }) => user === match.user)) ?? [];
  const suggestions = useSuggestions(typed, matches, (person) => {
    setChosen([...chosen, person]);
    setText('');
  });

  // After a failure, the form holds only the people who have no share yet.
  const add = useMutation({
    mutationFn: async () => {
      for (const person of chosen) {
        await putShare(space, path, person.user, role);
        drop(person);
      }
      if (!typed) return;
      await putShare(space, path, await subjectOf(typed), role);
      setText((current) => (current === text ? '' : current));
    },
  });

  return (
    <Form
      className="sharing-add"
      onSubmit={(event) => {
        event.preventDefault();
        suggestions.dismiss();
        if (!add.isPending) add.mutate();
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
            maxLength={254}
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
      <Select label={t('Role')} value={role} options={ROLES} onChange={setRole} />
      <Button type="submit" variant="primary" isPending={add.isPending}>
        {t('Share')}
      </Button>
      <div className="sharing-add-status">
        <p className="field-hint" role="status">
          {found?.matches.length === 0 &&
            !add.isError &&
            t('No suggestions. Enter the complete user name or email address.')}
        </p>
        <ErrorNotice error={add.error} />
      </div>
    </Form>
  );
}
