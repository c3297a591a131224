import { queryOptions, useQuery } from '@tanstack/react-query';
import { Ellipsis, MessageSquare, Pencil, Trash2 } from 'lucide-react';
import { useEffect, useRef, useState, type ReactNode } from 'react';
import { api, queryClient, unwrap, type Schemas, type Space } from '../../api';
import { formatDateTime, formatWhen } from '../../lib/format';
import { language, t } from '../../lib/i18n';
import {
  ConfirmDialog,
  EmptyState,
  ErrorNotice,
  ErrorState,
  IconButton,
  Menu,
  MenuItem,
  Name,
  Notice,
  Skeleton,
} from '../../ui';
import { personLabel } from '../sharing/Suggestions';
import { CommentForm } from './CommentForm';
import { newCommentId, useDraft } from './drafts';
import { splitLinks } from './links';
import { splitMentions } from './mentions';

type Comment = Schemas['Comment'];

/** Comments are not in the space's event stream. A hidden browser tab does not poll. */
const POLL_MS = 4000;

const commentsQuery = (space: Space, path: string, fileId: string) =>
  queryOptions({
    queryKey: ['comments', space.id, path, fileId],
    queryFn: () => unwrap(api.GET('/api/v1/comments', { params: { query: { space: space.id, path } } })),
    refetchInterval: POLL_MS,
  });

interface Props {
  space: Space;
  path: string;
  fileId: string;
  commentId?: string;
}

export function Comments({ space, path, fileId, commentId }: Props) {
  const query = commentsQuery(space, path, fileId);
  const { data, error, refetch, isFetchedAfterMount } = useQuery(query);
  const [draft, changeDraft] = useDraft(fileId);
  const [deleting, setDeleting] = useState<string>();
  const at = { space: space.id, path };

  // The list follows new comments while its end is in view, and after the user's own comment.
  const list = useRef<HTMLDivElement>(null);
  const isAtEnd = useRef(true);
  const lastId = data?.at(-1)?.id;
  useEffect(() => {
    if (isAtEnd.current) list.current?.scrollTo({ top: list.current.scrollHeight });
  }, [lastId]);
  const hasTarget = data?.some(({ id }) => id === commentId) ?? false;
  useEffect(() => {
    if (hasTarget) list.current?.querySelector('[aria-current]')?.scrollIntoView({ block: 'nearest' });
  }, [hasTarget, commentId]);

  async function update(change: (comments: Comment[]) => Comment[]) {
    // An answer that is under way can be from before the change.
    await queryClient.cancelQueries({ queryKey: query.queryKey });
    queryClient.setQueryData(query.queryKey, (comments) => comments && change(comments));
    void queryClient.invalidateQueries({ queryKey: query.queryKey });
    void queryClient.invalidateQueries({ queryKey: ['marks', space.id] });
  }

  const put = (id: string, text: string) =>
    unwrap(api.PUT('/api/v1/comments', { body: { ...at, id, text } }));

  async function add() {
    const [id, text] = [draft.id ?? newCommentId(), draft.text.trim()];
    changeDraft({ id });
    let saved = await unwrap(api.POST('/api/v1/comments', { body: { ...at, id, text } }));
    // An attempt that seemed to fail was stored, and the text has changed since.
    if (draft.id !== undefined && saved.comment.text !== text) saved = await put(id, text);
    const { comment, not_notified } = saved;
    isAtEnd.current = true;
    await update((comments) => [...comments.filter((other) => other.id !== id), comment]);
    changeDraft({ id: undefined, text: '', notNotified: not_notified });
  }

  async function edit(id: string, text: string) {
    const { comment, not_notified } = await put(id, text);
    await update((comments) => comments.map((other) => (other.id === id ? comment : other)));
    changeDraft({ edit: undefined, notNotified: not_notified });
  }

  async function remove(id: string) {
    await unwrap(api.DELETE('/api/v1/comments', { params: { query: { ...at, id } } }));
    await update((comments) => comments.filter((other) => other.id !== id));
  }

  function renderComment(comment: Comment) {
    const { id } = comment;
    const edited = draft.edit?.id === id ? draft.edit.text : undefined;
    return (
      <CommentRow
        key={id}
        comment={comment}
        isTarget={id === commentId}
        onEdit={() => changeDraft({ edit: { id, text: edited ?? comment.text } })}
        onDelete={() => setDeleting(id)}
      >
        {edited === undefined ? (
          <CommentText comment={comment} />
        ) : (
          <CommentForm
            space={space}
            path={path}
            label={t('Edit comment')}
            submitLabel={t('Save')}
            text={edited}
            onChange={(text) => changeDraft({ edit: { id, text } })}
            onSubmit={() => edit(id, edited)}
            onCancel={() => changeDraft({ edit: undefined })}
          />
        )}
      </CommentRow>
    );
  }

  const earlier = data?.filter((comment) => comment.earlier_file) ?? [];
  const current = data?.filter((comment) => !comment.earlier_file) ?? [];
  const missed = draft.notNotified ?? [];
  return (
    <>
      <div
        ref={list}
        className="details-comments"
        role="log"
        aria-label={t('Comment list')}
        tabIndex={0}
        onScroll={({ currentTarget: { scrollTop, scrollHeight, clientHeight } }) => {
          isAtEnd.current = scrollHeight - scrollTop - clientHeight < 40;
        }}
      >
        {!data && (error ? <ErrorState error={error} onRetry={refetch} /> : <Skeleton rows={2} />)}
        {data?.length === 0 && (
          <EmptyState icon={MessageSquare} title={t('No comments yet')}>
            {t('Everyone who has access to this file can read its comments. Visitors of a link cannot.')}
          </EmptyState>
        )}
        {earlier.length > 0 && (
          <section className="details-earlier">
            <h3 className="muted small">{t('On a deleted file with the same name')}</h3>
            <ul className="list">{earlier.map(renderComment)}</ul>
          </section>
        )}
        {current.length > 0 && <ul className="list">{current.map(renderComment)}</ul>}
      </div>
      {data && <ErrorNotice error={error} />}
      {commentId && data && isFetchedAfterMount && !hasTarget && (
        <Notice>{t('The linked comment was deleted.')}</Notice>
      )}
      {missed.length > 0 && (
        <div role="alert">
          <Notice tone="warning">
            {t(
              '{names} {count, plural, one {has no access to this file and was} other {have no access to this file and were}} not notified.',
              {
                names: new Intl.ListFormat(language).format(missed.map(personLabel)),
                count: missed.length,
              },
            )}
          </Notice>
        </div>
      )}
      <CommentForm
        space={space}
        path={path}
        label={t('New comment')}
        submitLabel={t('Post')}
        text={draft.text}
        // A new text after an emptied field is a new comment.
        onChange={(text) => changeDraft({ text, id: text ? draft.id : undefined, notNotified: undefined })}
        onSubmit={add}
      />
      {deleting !== undefined && (
        <ConfirmDialog
          title={t('Delete this comment?')}
          confirmLabel={t('Delete')}
          danger
          onConfirm={() => remove(deleting)}
          onClose={() => setDeleting(undefined)}
        >
          {t('It cannot be undone.')}
        </ConfirmDialog>
      )}
    </>
  );
}

interface RowProps {
  comment: Comment;
  isTarget: boolean;
  onEdit: () => void;
  onDelete: () => void;
  children: ReactNode;
}

function CommentRow({ comment, isTarget, onEdit, onDelete, children }: RowProps) {
  const { author, created_ms, edited_ms, can_edit, can_delete } = comment;
  const name = personLabel(author);
  const time = formatWhen(created_ms);
  return (
    <li className="details-comment" aria-current={isTarget || undefined}>
      <div className="row">
        <div className="grow">
          <strong>
            <Name>{name}</Name>
          </strong>
          <p className="muted small" title={formatDateTime(created_ms)}>
            {edited_ms === undefined ? time : t('{time} (edited)', { time })}
          </p>
        </div>
        {(can_edit || can_delete) && (
          <Menu
            trigger={<IconButton label={t('Actions for the comment by {name}', { name })} icon={Ellipsis} />}
          >
            {can_edit && (
              <MenuItem icon={Pencil} onAction={onEdit}>
                {t('Edit')}
              </MenuItem>
            )}
            {can_delete && (
              <MenuItem icon={Trash2} danger onAction={onDelete}>
                {t('Delete')}
              </MenuItem>
            )}
          </Menu>
        )}
      </div>
      {children}
    </li>
  );
}

function CommentText({ comment }: { comment: Comment }) {
  const parts = splitLinks(comment.text).flatMap<string | { href: string } | Comment['mentions'][number]>(
    (part) => (typeof part === 'string' ? splitMentions(part, comment.mentions) : part),
  );
  return (
    <p className="details-text" dir="auto">
      {parts.map((part, index) =>
        typeof part === 'string' ? (
          part
        ) : 'href' in part ? (
          <a key={index} href={part.href} target="_blank" rel="noopener noreferrer" dir="ltr">
            {part.href}
          </a>
        ) : (
          <bdi key={index} className="details-mention" title={part.user}>
            @{personLabel(part)}
          </bdi>
        ),
      )}
    </p>
  );
}
