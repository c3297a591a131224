// A list of people under a text field. The focus stays in the field.
import { UserRound, UsersRound } from 'lucide-react';
import { useEffect, useId, useState, type KeyboardEvent } from 'react';
import { groupOf, ownerLabel } from '../../api';
import { t } from '../../lib/i18n';
import { displayName, Name } from '../../ui';
import './sharing.css';

export interface Person {
  /** A login, or `group:NAME`. */
  user: string;
  display_name: string;
  address?: string;
}

/** "Ada Lovelace", or "design group". */
export function personLabel({ user, display_name }: Person): string {
  return displayName(groupOf(user) === undefined ? display_name : ownerLabel(user));
}

/** The login, if the display name differs from it. Display names are not unique. */
export function loginOf({ user, display_name }: Person): string | undefined {
  return groupOf(user) === undefined && user !== display_name ? user : undefined;
}

export function PersonIcon({ user }: { user: string }) {
  const Icon = groupOf(user) === undefined ? UserRound : UsersRound;
  return <Icon className="muted" size={20} aria-hidden />;
}

/** `people` are the suggestions for `search`. Spread `fieldProps` on the field, and `listProps` on `SuggestionList`. */
export function useSuggestions(search: string, people: Person[], onChoose: (person: Person) => void) {
  const id = useId();
  const [state, setState] = useState({ search, index: 0, isDismissed: false });
  if (state.search !== search) setState({ search, index: 0, isDismissed: false });
  const shown = state.isDismissed ? [] : people;
  const index = Math.min(state.index, shown.length - 1);
  const active = shown[index];
  const dismiss = () => setState({ search, index: 0, isDismissed: true });

  function onKeyDown(event: KeyboardEvent) {
    if (event.nativeEvent.isComposing || event.ctrlKey || event.metaKey || event.shiftKey) return;
    const step = event.key === 'ArrowDown' ? 1 : event.key === 'ArrowUp' ? -1 : 0;
    if (step !== 0 && people.length > 0) {
      const next = active ? (index + step + shown.length) % shown.length : 0;
      setState({ search, index: next, isDismissed: false });
    } else if (active && event.key === 'Enter') onChoose(active);
    else if (active && event.key === 'Escape') dismiss();
    else return;
    event.preventDefault();
    event.stopPropagation();
  }

  return {
    isOpen: active !== undefined,
    dismiss,
    fieldProps: {
      'aria-autocomplete': 'list' as const,
      'aria-controls': active && id,
      'aria-activedescendant': active && `${id}-${index}`,
      onKeyDown,
    },
    listProps: { id, people: shown, index, onChoose },
  };
}

export function SuggestionList({
  id,
  people,
  index,
  onChoose,
}: ReturnType<typeof useSuggestions>['listProps']) {
  useEffect(() => {
    document.getElementById(`${id}-${index}`)?.scrollIntoView({ block: 'nearest' });
  }, [id, index]);
  if (people.length === 0) return null;
  return (
    <ul
      id={id}
      role="listbox"
      aria-label={t('Suggestions')}
      className="popover menu sharing-suggestions"
      onMouseDown={(event) => event.preventDefault()}
    >
      {people.map((person, place) => {
        const detail = [loginOf(person), person.address].filter(Boolean).join(' · ');
        return (
          <li
            key={person.user}
            id={`${id}-${place}`}
            role="option"
            aria-selected={place === index}
            className="menu-item"
            onClick={() => onChoose(person)}
          >
            <PersonIcon user={person.user} />
            <span className="grow">
              <Name>{personLabel(person)}</Name>
              {detail && <Name className="muted small">{detail}</Name>}
            </span>
          </li>
        );
      })}
    </ul>
  );
}
