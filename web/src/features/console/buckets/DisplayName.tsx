import { useState } from 'react';
import { queryClient, spacesQuery } from '../../../api';
import { t } from '../../../lib/i18n';
import { Name, TextField } from '../../../ui';
import { admin, ChangeDialog, DialogButton, Section } from '../shared';
import type { Bucket } from './bucket';

export function DisplayNameField(props: {
  value: string;
  autoFocus?: boolean;
  onChange: (value: string) => void;
}) {
  return (
    <TextField
      label={t('Display name')}
      hint={t('Up to 60 characters, such as Marketing Team. Leave it empty to show the bucket’s name.')}
      autoComplete="off"
      {...props}
    />
  );
}

function RenameDialog({ bucket, onClose }: { bucket: Bucket; onClose: () => void }) {
  const [name, setName] = useState(bucket.display_name === bucket.name ? '' : bucket.display_name);
  async function save() {
    await admin.PATCH('/v1/buckets/{bucket}', {
      params: { path: { bucket: bucket.name } },
      body: { display_name: name.trim() },
    });
    void queryClient.invalidateQueries(spacesQuery);
  }
  return (
    <ChangeDialog
      title={t('Rename {name}', { name: bucket.name })}
      submitLabel={t('Save')}
      done={t('Display name saved')}
      onSubmit={save}
      onClose={onClose}
    >
      <DisplayNameField autoFocus value={name} onChange={setName} />
    </ChangeDialog>
  );
}

export function DisplayName({ bucket }: { bucket: Bucket }) {
  return (
    <Section
      title={t('Name for people')}
      description={t('The web app and hf show it. The bucket’s name and its URLs stay the same.')}
    >
      <Name>{bucket.display_name}</Name>
      <div className="row card-actions">
        <DialogButton dialog={(onClose) => <RenameDialog bucket={bucket} onClose={onClose} />}>
          {t('Rename')}
        </DialogButton>
      </div>
    </Section>
  );
}
