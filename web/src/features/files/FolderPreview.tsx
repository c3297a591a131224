import { useQuery } from '@tanstack/react-query';
import { Link2, MessageSquare, Share2 } from 'lucide-react';
import { Suspense, useEffect, useMemo, useState } from 'react';
import { canWrite, type Entry } from '../../api';
import { DetailsPanel, PreviewDialog, ViewerMenu } from '../../app/lazy';
import { goBack } from '../../lib/back';
import { t } from '../../lib/i18n';
import { joinPath } from '../../lib/paths';
import { navigate, routes, useLocation } from '../../lib/router';
import { Dialog, displayName, ErrorNotice, IconButton } from '../../ui';
import { reportOpened } from '../home/queries';
import { useMayShare } from '../sharing/rule';
import type { CommandId } from './commands';
import { entryQuery } from './listing';
import type { Place } from './operations';

/** Marks a history entry that was pushed by opening a preview, so that closing it can go back. */
const PUSHED = 'preview';

export function openPreview({ space, path }: Place, entry: Entry): void {
  navigate(routes.files(space, path, entry.name, entry.id), { state: PUSHED });
}

interface FolderPreviewProps {
  place: Place;
  entries: Entry[];
  name: string;
  /** The address has a name and an id that disagree, and is being corrected. */
  isResolving: boolean;
  onCommand: (id: CommandId, entries: Entry[]) => void;
}

/** The preview that the URL names, with the folder's other files before and after it. */
export function FolderPreview({
  place: { space, path },
  entries,
  name,
  isResolving,
  onCommand,
}: FolderPreviewProps) {
  const files = useMemo(() => entries.filter(({ kind }) => kind === 'file'), [entries]);
  const id = useLocation().searchParams.get('id');
  // The id keeps a renamed file in the viewer.
  const index = files.findIndex((file) => (isResolving ? file.id === id : file.name === name));
  const filePath = joinPath(path, files[index]?.name ?? name);
  // The file may be on a page of the listing that has not arrived yet.
  const lookup = useQuery({ ...entryQuery(space.id, filePath), enabled: index < 0 && !isResolving });
  const close = () => {
    if (history.state === PUSHED) goBack();
    else navigate(routes.files(space, path), { replace: true });
  };
  const show = (file?: Entry) =>
    file && index >= 0
      ? () => navigate(routes.files(space, path, file.name, file.id), { replace: true, state: history.state })
      : undefined;

  if (index < 0 && isResolving) return null;
  const entry = files[index] ?? lookup.data;
  if (entry?.kind !== 'file') {
    return lookup.error ? (
      <Dialog title={displayName(name)} onClose={close}>
        <ErrorNotice error={lookup.error} />
      </Dialog>
    ) : null;
  }
  return (
    <FilePreview
      space={space}
      path={filePath}
      entry={entry}
      onClose={close}
      onPrevious={show(files[index - 1])}
      onNext={show(files[index + 1])}
      onCommand={onCommand}
    />
  );
}

interface FilePreviewProps {
  space: Place['space'];
  /** The path of the file itself. */
  path: string;
  entry: Entry;
  onClose: () => void;
  onPrevious?: () => void;
  onNext?: () => void;
  highlight?: RegExp;
  onCommand: FolderPreviewProps['onCommand'];
}

/** The viewer with a file's comments and actions. It renames, moves and deletes the file without `onCommand`. */
export function FilePreview({ space, path: filePath, entry, onCommand, ...frame }: FilePreviewProps) {
  const commentId = useLocation().searchParams.get('comment') ?? undefined;
  const [showsComments, setShowsComments] = useState(commentId !== undefined);
  const mayShare = useMayShare(space);
  useEffect(() => reportOpened({ id: entry.id, kind: 'file' }), [entry.id]);
  return (
    <PreviewDialog
      {...frame}
      space={space}
      path={filePath}
      entry={entry}
      onEdit={canWrite(space) ? () => onCommand('edit', [entry]) : undefined}
      panel={
        showsComments && (
          <Suspense>
            <DetailsPanel
              space={space}
              path={filePath}
              entry={entry}
              tab="comments"
              commentId={commentId}
              onClose={() => setShowsComments(false)}
            />
          </Suspense>
        )
      }
      actions={
        <>
          <IconButton
            label={t('Comments')}
            icon={MessageSquare}
            aria-pressed={showsComments}
            onPress={() => setShowsComments(!showsComments)}
          />
          {mayShare && (
            <IconButton label={t('Share')} icon={Share2} onPress={() => onCommand('share', [entry])} />
          )}
          <IconButton
            label={t('Copy link')}
            icon={Link2}
            className="desktop-only"
            onPress={() => onCommand('address', [entry])}
          />
          <Suspense>
            <ViewerMenu
              space={space}
              path={filePath}
              entry={entry}
              onCommand={(id) => onCommand(id, [entry])}
              onGone={frame.onNext ?? frame.onPrevious ?? frame.onClose}
            />
          </Suspense>
        </>
      }
    />
  );
}
