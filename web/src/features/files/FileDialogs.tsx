import type { Entry, EntryKind } from '../../api';
import { ConflictDialog, RewindDialog, ShareDialog, TransferDialog, VersionsDialog } from '../../app/lazy';
import { ConfirmDialog } from '../../ui';
import { DeclineShareDialog, RemoveSpaceDialog } from '../spaces/SpaceDialogs';
import { NameDialog } from './NameDialog';
import { createFolder, describe, removePermanently, rename, type Place } from './operations';

export type OpenDialog =
  | { type: 'create' | 'remove-space' | 'decline' }
  | { type: 'rename' | 'resolve'; entry: Entry }
  | { type: 'move' | 'copy' | 'delete'; entries: Entry[] }
  | { type: 'versions' | 'rewind'; path: string }
  | { type: 'share'; path: string; kind: EntryKind };

export function FileDialogs({
  dialog,
  place,
  onClose,
}: {
  dialog: OpenDialog;
  place: Place;
  onClose: () => void;
}) {
  const { space } = place;
  switch (dialog.type) {
    case 'create':
      return (
        <NameDialog
          title="New folder"
          submitLabel="Create"
          onSubmit={(name) => createFolder(place, name)}
          onClose={onClose}
        />
      );
    case 'rename': {
      const { name } = dialog.entry;
      return (
        <NameDialog
          title="Rename"
          submitLabel="Rename"
          initial={name}
          onSubmit={(to) => rename(place, name, to)}
          onClose={onClose}
        />
      );
    }
    case 'move':
    case 'copy':
      return <TransferDialog verb={dialog.type} from={place} entries={dialog.entries} onClose={onClose} />;
    case 'delete':
      return (
        <ConfirmDialog
          title="Delete permanently?"
          confirmLabel="Delete permanently"
          danger
          onConfirm={() => removePermanently(place, dialog.entries)}
          onClose={onClose}
        >
          This space has no trash, so you cannot get {describe(dialog.entries)} back.
        </ConfirmDialog>
      );
    case 'resolve':
      return <ConflictDialog place={place} copy={dialog.entry} onClose={onClose} />;
    case 'share':
      return <ShareDialog space={space} path={dialog.path} kind={dialog.kind} onClose={onClose} />;
    case 'versions':
      return <VersionsDialog space={space} path={dialog.path} onClose={onClose} />;
    case 'rewind':
      return <RewindDialog space={space} path={dialog.path} onClose={onClose} />;
    case 'decline':
      return <DeclineShareDialog space={space} onClose={onClose} />;
    case 'remove-space':
      return <RemoveSpaceDialog space={space} onClose={onClose} />;
  }
}
