import { useMutation, useQuery } from '@tanstack/react-query';
import { useRef, useState } from 'react';
import { flushSync } from 'react-dom';
import { api, unwrap, type Space } from '../../api';
import { useDebounced } from '../../lib/hooks';
import { t } from '../../lib/i18n';
import { Button, ErrorNotice } from '../../ui';
import { SuggestionList, useSuggestions } from '../sharing/Suggestions';
import { completeMention, mentionBefore } from './mentions';

/** The server's limit. */
const CHARACTERS_MAX = 4000;
/** More do not fit above a phone's keyboard. */
const SUGGESTIONS_MAX = 4;
const SUGGESTION_DELAY_MS = 150;

interface Props {
  space: Space;
  path: string;
  label: string;
  submitLabel: string;
  text: string;
  onChange: (text: string) => void;
  onSubmit: () => Promise<void>;
  /** Given for an edit. */
  onCancel?: () => void;
}

export function CommentForm({ space, path, label, submitLabel, text, onChange, onSubmit, onCancel }: Props) {
  const field = useRef<HTMLTextAreaElement>(null);
  const [caret, setCaret] = useState(0);
  const typed = mentionBefore(text, caret);
  const q = useDebounced(typed, SUGGESTION_DELAY_MS);
  const { data } = useQuery({
    queryKey: ['mentions', space.id, path, q],
    queryFn: ({ signal }) =>
      unwrap(api.GET('/api/v1/comments/people', { params: { query: { space: space.id, path, q } }, signal })),
    enabled: q !== undefined,
    retry: false,
  });
  const people = typed !== undefined && q === typed ? (data ?? []).slice(0, SUGGESTIONS_MAX) : [];
  const suggestions = useSuggestions(typed === undefined ? '' : `@${typed}`, people, ({ user }) => {
    const next = completeMention(text, caret, user);
    flushSync(() => {
      onChange(next.text);
      setCaret(next.caret);
    });
    field.current?.focus();
    field.current?.setSelectionRange(next.caret, next.caret);
  });

  const save = useMutation({ mutationFn: onSubmit });
  const length = Array.from(text.trim()).length;
  const isValid = length > 0 && length <= CHARACTERS_MAX;
  function submit() {
    if (!isValid || save.isPending) return;
    field.current?.focus();
    save.mutate();
  }

  return (
    <div className="details-form">
      <SuggestionList {...suggestions.listProps} />
      <textarea
        {...suggestions.fieldProps}
        ref={field}
        className="input"
        rows={2}
        dir="auto"
        aria-label={label}
        placeholder={t('Write a comment. Type @ to mention someone.')}
        autoFocus={onCancel !== undefined}
        readOnly={save.isPending}
        value={text}
        onChange={(event) => {
          onChange(event.target.value);
          setCaret(event.target.selectionStart);
        }}
        onSelect={(event) => setCaret(event.currentTarget.selectionStart)}
        onKeyDown={(event) => {
          if (event.key === 'Enter' && (event.ctrlKey || event.metaKey)) submit();
          else suggestions.fieldProps.onKeyDown(event);
        }}
      />
      {length > CHARACTERS_MAX && (
        <p className="field-error" role="alert">
          {t('A comment can have at most {max, number} characters.', { max: CHARACTERS_MAX })}
        </p>
      )}
      <ErrorNotice error={save.error} />
      <div className="row details-form-buttons">
        {onCancel && <Button onPress={onCancel}>{t('Cancel')}</Button>}
        <Button variant="primary" isDisabled={!isValid} isPending={save.isPending} onPress={submit}>
          {submitLabel}
        </Button>
      </div>
    </div>
  );
}
