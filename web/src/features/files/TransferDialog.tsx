import { useQuery } from '@tanstack/react-query';
import { ArrowUp, ChevronRight, FolderPlus, Lock } from 'lucide-react';
import { useRef, useState } from 'react';
import { canWrite, isTeamSpace, spaceLabel, spaceName, spacesQuery, useUser, type Entry } from '../../api';
import { t } from '../../lib/i18n';
import { joinPath, parentPath } from '../../lib/paths';
import {
  Button,
  Dialog,
  displayName,
  ErrorNotice,
  FileIcon,
  IconButton,
  Name,
  Notice,
  Select,
  Skeleton,
} from '../../ui';
import { useListing } from './listing';
import { NameDialog } from './NameDialog';
import { createFolder, describe, describeSharing, transfer, transferProblem, type Place } from './operations';
import { withAccess } from './restricted';

const FOLDERS_STEP = 200;

export function Folders({
  place,
  excluded,
  onEnter,
}: {
  place: Place;
  excluded: Entry[];
  onEnter: (name: string) => void;
}) {
  const listing = useListing(place.space, place.path);
  const [limit, setLimit] = useState(FOLDERS_STEP);
  if (!listing.data) return listing.error ? <ErrorNotice error={listing.error} /> : <Skeleton rows={3} />;
  const ids = new Set(excluded.map(({ id }) => id));
  const folders = listing.data.entries.filter(
    ({ id, kind, restricted }) => kind === 'folder' && restricted !== 'closed' && !ids.has(id),
  );
  return (
    <>
      {folders.slice(0, limit).map(({ id, name, restricted }) => (
        <button key={id} className="picker-folder" onClick={() => onEnter(name)}>
          <FileIcon name={name} kind="folder" size={20} />
          <Name className="grow">{name}</Name>
          {restricted && <Lock className="muted" size={14} role="img" aria-label={t('Restricted')} />}
          <ChevronRight size={16} aria-hidden />
        </button>
      ))}
      {folders.length > limit && (
        <Button variant="ghost" onPress={() => setLimit(limit + FOLDERS_STEP)}>
          {t('Show more')}
        </Button>
      )}
      {folders.length === 0 && <p className="picker-empty muted">{t('No folders here')}</p>}
    </>
  );
}

/** Says what a move to another space takes along, and what it ends. */
function MoveEffects({ from, to, sharing }: { from: Place; to: Place; sharing: string | undefined }) {
  const keepsVersions = useListing(to.space, to.path).data?.keeps_versions !== false;
  const space = displayName(spaceName(to.space));
  const isUnknown = sharing === undefined || from.space.role !== 'owner';
  return (
    <>
      <Notice>
        {keepsVersions
          ? t('Earlier versions and comments move too, and the members of “{space}” can read them.', {
              space,
            })
          : t('“{space}” keeps no versions, so only the current ones and the comments move.', { space })}
      </Notice>
      {(sharing || isUnknown) && (
        <Notice tone="warning">
          {sharing
            ? t('This stops {sharing}. Share again after the move.', { sharing })
            : t('Shares and links do not move, and stop working.')}
        </Notice>
      )}
    </>
  );
}

interface TransferDialogProps {
  verb: 'move' | 'copy';
  from: Place;
  entries: Entry[];
  /** Called after the dialog has closed, once all entries have arrived. */
  onDone?: () => void;
  onClose: () => void;
}

export function TransferDialog({ verb, from, entries, onDone, onClose }: TransferDialogProps) {
  // A viewer of a space can be an editor in one of its restricted folders.
  const spaces = (useQuery(spacesQuery).data ?? []).filter(
    (space) =>
      space.kind === 'folder' &&
      (canWrite(space) || isTeamSpace(space) || (space.id === from.space.id && canWrite(from.space))),
  );
  const isGuest = useUser()?.guest !== undefined;
  const [chosen, setChosen] = useState(canWrite(from.space) ? from : undefined);
  const [creating, setCreating] = useState(false);
  const list = useRef<HTMLDivElement>(null);
  const items = describe(entries);
  const title = verb === 'move' ? t('Move {items}', { items }) : t('Copy {items}', { items });
  const sharing = useQuery({
    queryKey: ['sharing-counts', from.space.id, entries.map(({ id }) => id)],
    queryFn: () => describeSharing(from, entries),
    enabled: verb === 'move' && spaces.length > 1,
    gcTime: 0,
  });
  const first = spaces.find(canWrite) ?? spaces[0];
  const chosenSpace = spaces.find(({ id }) => id === chosen?.space.id);
  const to = { space: chosenSpace ?? first ?? from.space, path: (chosenSpace && chosen?.path) ?? '' };
  const mayWrite = canWrite(withAccess(to.space, useListing(to.space, to.path).data?.restricted));
  if (!first) {
    return (
      <Dialog title={title} onClose={onClose}>
        <Notice>
          {isGuest
            ? t('You cannot add files to any folder. Download a copy instead.')
            : t('You have no space to copy to. Create a space first.')}
        </Notice>
      </Dialog>
    );
  }

  const go = (path: string) => {
    // The button that has the focus is about to go away.
    list.current?.focus();
    setChosen({ space: to.space, path });
  };
  const footer = (
    <>
      <Button onPress={onClose}>{t('Cancel')}</Button>
      <Button
        variant="primary"
        isDisabled={!mayWrite || transferProblem(verb, from, entries, to) !== undefined}
        onPress={() => {
          onClose();
          void transfer(verb, from, entries, to).then((isDone) => isDone && onDone?.());
        }}
      >
        {verb === 'move' ? t('Move here') : t('Copy here')}
      </Button>
    </>
  );
  return (
    <Dialog title={title} footer={footer} onClose={onClose}>
      {spaces.length > 1 && (
        <Select
          label={t('Space')}
          value={to.space.id}
          options={spaces.map((space) => ({ value: space.id, label: displayName(spaceLabel(space)) }))}
          onChange={(id) => setChosen({ space: spaces.find((space) => space.id === id) ?? first, path: '' })}
        />
      )}
      {verb === 'move' && to.space.id !== from.space.id && (
        <MoveEffects from={from} to={to} sharing={sharing.data} />
      )}
      <div className="picker">
        <div className="picker-header row">
          <IconButton
            label={t('Parent folder')}
            icon={ArrowUp}
            isDisabled={!to.path}
            onPress={() => go(parentPath(to.path))}
          />
          <Name className="grow">{joinPath(spaceName(to.space), to.path)}</Name>
          <IconButton
            label={t('New folder')}
            icon={FolderPlus}
            isDisabled={!mayWrite}
            onPress={() => setCreating(true)}
          />
        </div>
        <div className="picker-list" role="group" aria-label={t('Folders')} tabIndex={-1} ref={list}>
          <Folders
            key={`${to.space.id}:${to.path}`}
            place={to}
            excluded={to.space.id === from.space.id ? entries : []}
            onEnter={(name) => go(joinPath(to.path, name))}
          />
        </div>
      </div>
      {!mayWrite && <p className="muted small">{t('You cannot add files to this folder.')}</p>}
      {creating && (
        <NameDialog
          title={t('New folder')}
          submitLabel={t('Create')}
          onSubmit={async (name) =>
            setChosen({ ...to, path: joinPath(to.path, (await createFolder(to, name)).name) })
          }
          onClose={() => setCreating(false)}
        />
      )}
    </Dialog>
  );
}
