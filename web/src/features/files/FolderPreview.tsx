import { useQuery } from '@tanstack/react-query';
import { AtSign, History, Share2 } from 'lucide-react';
import { useMemo } from 'react';
import { api, unwrap, type Entry } from '../../api';
import { PreviewDialog } from '../../app/lazy';
import { joinPath } from '../../lib/paths';
import { navigate, routes } from '../../lib/router';
import { Dialog, displayName, ErrorNotice, IconButton } from '../../ui';
import type { CommandId } from './commands';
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
  onCommand: (id: CommandId, entries: Entry[]) => void;
}

/** The preview that the URL names, with the folder's other files before and after it. */
export function FolderPreview({ place: { space, path }, entries, name, onCommand }: FolderPreviewProps) {
  const files = useMemo(() => entries.filter(({ kind }) => kind === 'file'), [entries]);
  const index = files.findIndex((file) => file.name === name);
  const filePath = joinPath(path, name);
  // The file may be on a page of the listing that has not arrived yet.
  const lookup = useQuery({
    queryKey: ['entry', space.id, filePath],
    queryFn: () =>
      unwrap(api.GET('/api/v1/files/entry', { params: { query: { space: space.id, path: filePath } } })),
    enabled: index < 0,
    gcTime: 0,
  });
  const close = () => {
    if (history.state === PUSHED) history.back();
    else navigate(routes.files(space, path), { replace: true });
  };
  const show = (file?: Entry) =>
    file && index >= 0
      ? () => navigate(routes.files(space, path, file.name, file.id), { replace: true, state: history.state })
      : undefined;

  const entry = files[index] ?? lookup.data;
  if (entry?.kind !== 'file') {
    return lookup.error ? (
      <Dialog title={displayName(name)} onClose={close}>
        <ErrorNotice error={lookup.error} />
      </Dialog>
    ) : null;
  }
  return (
    <PreviewDialog
      space={space}
      path={filePath}
      entry={entry}
      onClose={close}
      onPrevious={show(files[index - 1])}
      onNext={show(files[index + 1])}
      actions={
        <>
          {space.role === 'owner' && (
            <IconButton label="Share" icon={Share2} onPress={() => onCommand('share', [entry])} />
          )}
          <IconButton
            label="Copy address"
            icon={AtSign}
            className="desktop-only"
            onPress={() => onCommand('address', [entry])}
          />
          <IconButton label="Version history" icon={History} onPress={() => onCommand('versions', [entry])} />
        </>
      }
    />
  );
}
