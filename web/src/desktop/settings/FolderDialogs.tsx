import { useState } from 'react';
import { formatList } from '../../lib/format';
import { t } from '../../lib/i18n';
import { ConfirmDialog, displayName, FormDialog, Notice } from '../../ui';
import { call, useCall, type Folder } from '../api';
import { FolderField } from '../FolderField';
import { Loaded } from '../parts';
import { isBelowAny, SubfolderTree } from '../SubfolderTree';

interface Props {
  folder: Folder;
  onClose: () => void;
}

export function SubfoldersDialog({ folder: { directory }, onClose }: Props) {
  const query = useCall('folder-settings', { directory });
  const [draft, setDraft] = useState<string[]>();
  const before = query.data?.unselected ?? [];
  const after = draft ?? before;
  const only = (paths: string[], others: string[]) =>
    paths.filter((path) => !others.includes(path) && !isBelowAny(path, after));
  const removed = only(after, before);
  async function save() {
    // Sorted, because a folder can be selected only after its parent.
    for (const path of only(before, after).sort()) await call('select', { directory, path, selected: true });
    for (const path of removed) await call('select', { directory, path, selected: false });
  }
  return (
    <FormDialog
      title={t('Choose subfolders')}
      submitLabel={t('Save')}
      danger={removed.length > 0}
      wide
      onSubmit={save}
      onClose={onClose}
    >
      <p className="muted">
        {t('Only the ticked folders are on this computer. The others stay on the server.')}
      </p>
      <Loaded query={query}>
        {() => <SubfolderTree source={{ directory }} unselected={after} onChange={setDraft} />}
      </Loaded>
      {removed.length > 0 && (
        <Notice tone="warning">
          {t('Saving removes {folders} from this computer.', {
            folders: formatList(removed.map(displayName)),
          })}
        </Notice>
      )}
    </FormDialog>
  );
}

export function IgnoredDialog({ folder: { directory }, onClose }: Props) {
  const query = useCall('folder-settings', { directory });
  const [typed, setTyped] = useState<string>();
  const earlier = query.data?.ignored ?? '';
  const text = typed ?? earlier;
  const save = () => call('set-ignored', { directory, text, earlier });
  return (
    <FormDialog
      title={t('Ignored names')}
      submitLabel={t('Save')}
      isSubmitDisabled={text === earlier}
      onSubmit={save}
      onClose={onClose}
    >
      <p className="muted">
        {t(
          'Files with these names are not uploaded. Write one pattern on each line, such as *.log or node_modules/. The list applies to everyone who syncs this space.',
        )}
      </p>
      <Loaded query={query}>
        {() => (
          <textarea
            className="input"
            aria-label={t('Patterns')}
            rows={8}
            spellCheck={false}
            value={text}
            onChange={(event) => setTyped(event.target.value)}
          />
        )}
      </Loaded>
    </FormDialog>
  );
}

export function MoveDialog({ folder: { directory, fix }, onClose }: Props) {
  const [to, setTo] = useState(directory);
  const isMissing = fix === 'locate';
  return (
    <FormDialog
      title={isMissing ? t('Locate the folder') : t('Move the folder')}
      submitLabel={isMissing ? t('Save') : t('Move')}
      isSubmitDisabled={to === directory}
      wide
      onSubmit={() => call('move-folder', { directory, to })}
      onClose={onClose}
    >
      <p className="muted">
        {isMissing
          ? t('Choose the place to which you have moved the folder.')
          : t('Holdfast moves the folder with its files. The new folder must not exist yet.')}
      </p>
      <FolderField
        label={t('New place')}
        value={to}
        newName={isMissing ? '' : (directory.split(/[/\\]/).at(-1) ?? '')}
        onChange={setTo}
      />
    </FormDialog>
  );
}

export function RemoveDialog({ folder: { directory, kind }, onClose }: Props) {
  const isMount = kind === 'mount';
  return (
    <ConfirmDialog
      title={isMount ? t('Remove files on demand?') : t('Stop syncing this folder?')}
      confirmLabel={isMount ? t('Remove') : t('Stop syncing')}
      danger
      onConfirm={() => call('remove-folder', { directory })}
      onClose={onClose}
    >
      {isMount
        ? t(
            'Your changes in {directory} are uploaded first. Then the downloaded files are removed from this computer.',
            { directory },
          )
        : t('The files stay in {directory} and on the server, but changes are no longer synced.', {
            directory,
          })}
    </ConfirmDialog>
  );
}
