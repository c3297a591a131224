import type { Entry, EntryKind } from '../../api';
import {
  ConflictDialog,
  ContentSearchDialog,
  DeclineShareDialog,
  LockDialog,
  MembersDialog,
  RemoveSpaceDialog,
  RenameSpaceDialog,
  RestrictDialog,
  ShareDialog,
  TransferDialog,
  VersionsDialog,
} from '../../app/lazy';
import { t } from '../../lib/i18n';
import { ConfirmDialog } from '../../ui';
import { NameDialog } from './NameDialog';
import { createFolder, describe, remove, removePermanently, rename, type Place } from './operations';

export type OpenDialog =
  | { type: 'create' | 'rename-space' | 'remove-space' | 'decline' | 'content-search' | 'members' }
  | { type: 'new-text' | 'new-markdown' }
  | { type: 'rename' | 'resolve' | 'lock'; entry: Entry }
  | { type: 'move' | 'copy'; entries: Entry[] }
  | { type: 'delete' | 'delete-shared'; entries: Entry[]; sharing: string }
  | { type: 'versions' | 'restrict'; path: string }
  | { type: 'share'; path: string; kind: EntryKind };

export function FileDialogs({
  dialog,
  place,
  entries = [],
  onNewFile,
  onGone,
  onClose,
}: {
  dialog: OpenDialog;
  place: Place;
  /** All of the folder's entries. */
  entries?: Entry[];
  onNewFile?: (name: string) => void;
  /** Called when the dialog's entries have been moved or deleted. */
  onGone?: () => void;
  onClose: () => void;
}) {
  const { space } = place;
  switch (dialog.type) {
    case 'create':
      return (
        <NameDialog
          title={t('New folder')}
          submitLabel={t('Create')}
          onSubmit={(name) => createFolder(place, name)}
          onClose={onClose}
        />
      );
    case 'new-text':
    case 'new-markdown': {
      const isText = dialog.type === 'new-text';
      return (
        <NameDialog
          title={isText ? t('New text file') : t('New Markdown file')}
          submitLabel={t('Create')}
          suggestion={`${t('Untitled')}.${isText ? 'txt' : 'md'}`}
          isTaken={(name) => entries.some((entry) => entry.name === name)}
          onSubmit={(name) => onNewFile?.(name)}
          onClose={onClose}
        />
      );
    }
    case 'rename': {
      const { name } = dialog.entry;
      return (
        <NameDialog
          title={t('Rename')}
          submitLabel={t('Rename')}
          initial={name}
          onSubmit={(to) => rename(place, name, to)}
          onClose={onClose}
        />
      );
    }
    case 'move':
      return (
        <TransferDialog verb="move" from={place} entries={dialog.entries} onDone={onGone} onClose={onClose} />
      );
    case 'copy':
      return <TransferDialog verb="copy" from={place} entries={dialog.entries} onClose={onClose} />;
    case 'delete':
      return (
        <ConfirmDialog
          title={t('Delete permanently?')}
          confirmLabel={t('Delete permanently')}
          danger
          onConfirm={() => removePermanently(place, dialog.entries).then(onGone)}
          onClose={onClose}
        >
          {t('This space has no trash, so you cannot get {items} back.', { items: describe(dialog.entries) })}{' '}
          {dialog.sharing && t('This also ends {sharing}.', { sharing: dialog.sharing })}
        </ConfirmDialog>
      );
    case 'delete-shared':
      return (
        <ConfirmDialog
          title={t('Delete {items}?', { items: describe(dialog.entries) })}
          confirmLabel={t('Delete')}
          danger
          onConfirm={() => remove(place, dialog.entries).then(onGone)}
          onClose={onClose}
        >
          {t(
            'This suspends {sharing}, so other people lose access. Restoring from the trash gives it back.',
            { sharing: dialog.sharing },
          )}
        </ConfirmDialog>
      );
    case 'lock':
      return <LockDialog place={place} entry={dialog.entry} onClose={onClose} />;
    case 'rename-space':
      return <RenameSpaceDialog space={space} onClose={onClose} />;
    case 'content-search':
      return <ContentSearchDialog space={space} onClose={onClose} />;
    case 'resolve':
      return <ConflictDialog place={place} copy={dialog.entry} onClose={onClose} />;
    case 'share':
      return <ShareDialog space={space} path={dialog.path} kind={dialog.kind} onClose={onClose} />;
    case 'restrict':
      return <RestrictDialog space={space} path={dialog.path} onClose={onClose} />;
    case 'members':
      return <MembersDialog space={space} onClose={onClose} />;
    case 'versions':
      return <VersionsDialog space={space} path={dialog.path} onClose={onClose} />;
    case 'decline':
      return <DeclineShareDialog space={space} onClose={onClose} />;
    case 'remove-space':
      return <RemoveSpaceDialog space={space} onClose={onClose} />;
  }
}
