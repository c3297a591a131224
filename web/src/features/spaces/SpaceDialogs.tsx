import { useState } from 'react';
import { api, ownerLabel, queryClient, spaceName, spacesQuery, unwrap, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { navigate, routes } from '../../lib/router';
import { ConfirmDialog, displayName, FormDialog, TextField, toast } from '../../ui';

export function NewSpaceDialog({ onClose }: { onClose: () => void }) {
  const [name, setName] = useState('');
  const [bucket, setBucket] = useState('');
  async function create() {
    const [text, short] = [name.trim(), bucket.trim()];
    // Two equal names need no display name, which the server refuses until all hosts are upgraded.
    const body = { display_name: text === short ? undefined : text, name: short || undefined };
    const space = await unwrap(api.POST('/api/v1/spaces', { body }));
    await queryClient.invalidateQueries(spacesQuery);
    navigate(routes.files(space));
  }
  return (
    <FormDialog title={t('New space')} submitLabel={t('Create')} onSubmit={create} onClose={onClose}>
      <TextField
        label={t('Name')}
        hint={t('Up to 60 characters. You can change it later.')}
        autoFocus
        isRequired
        value={name}
        onChange={setName}
      />
      <TextField
        label={t('Short name (optional)')}
        hint={t(
          'For S3, WebDAV and hf: 3 to 63 lower-case letters, digits or hyphens. It cannot be changed. Leave it empty to derive it from the name.',
        )}
        autoComplete="off"
        value={bucket}
        onChange={setBucket}
      />
    </FormDialog>
  );
}

export function RenameSpaceDialog({ space, onClose }: { space: Space; onClose: () => void }) {
  const [name, setName] = useState(spaceName(space));
  async function rename() {
    if (name === spaceName(space)) return;
    await unwrap(api.PATCH('/api/v1/spaces', { body: { space: space.id, display_name: name.trim() } }));
    await queryClient.invalidateQueries(spacesQuery);
  }
  return (
    <FormDialog title={t('Rename space')} submitLabel={t('Rename')} onSubmit={rename} onClose={onClose}>
      <TextField
        label={t('Name')}
        hint={t(
          'Everyone with access to the space sees it. In S3, WebDAV and hf, the space stays “{name}”.',
          { name: space.name },
        )}
        autoFocus
        autoComplete="off"
        value={name}
        onChange={setName}
      />
    </FormDialog>
  );
}

function forgetSpace(space: Space) {
  queryClient.setQueryData(spacesQuery.queryKey, (spaces) => spaces?.filter(({ id }) => id !== space.id));
  navigate(routes.home, { replace: true });
  queryClient.removeQueries({ predicate: ({ queryKey }) => queryKey[1] === space.id });
}

export function DeclineShareDialog({ space, onClose }: { space: Space; onClose: () => void }) {
  const name = displayName(spaceName(space));
  async function decline() {
    await unwrap(api.POST('/api/v1/shares/decline', { body: { space: space.id } }));
    forgetSpace(space);
    // It stays in the list if it is also shared with one of the user's groups.
    void queryClient.invalidateQueries(spacesQuery);
    toast(t('Declined “{name}”', { name }));
  }
  return (
    <ConfirmDialog
      title={t('Decline “{name}”?', { name })}
      confirmLabel={t('Decline')}
      danger
      onConfirm={decline}
      onClose={onClose}
    >
      {t('You lose access, and no file is deleted. Only the owner, {owner}, can share it with you again.', {
        owner: ownerLabel(space.owner),
      })}
    </ConfirmDialog>
  );
}

export function RemoveSpaceDialog({ space, onClose }: { space: Space; onClose: () => void }) {
  const name = displayName(spaceName(space));
  async function remove() {
    await unwrap(api.DELETE('/api/v1/spaces', { params: { query: { space: space.id } } }));
    forgetSpace(space);
    toast(t('Removed the space “{name}”', { name }));
  }
  return (
    <ConfirmDialog
      title={t('Remove “{name}”?', { name })}
      confirmLabel={t('Remove space')}
      danger
      onConfirm={remove}
      onClose={onClose}
    >
      {t(
        'Only an empty space can be removed. Delete its files and empty its trash first. This cannot be undone.',
      )}
    </ConfirmDialog>
  );
}
