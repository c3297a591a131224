import { useState } from 'react';
import type { AdminSchemas } from '../../../api';
import { t } from '../../../lib/i18n';
import { Select } from '../../../ui';
import { admin, ChangeDialog, DialogButton, Loaded, Section, useAdminQuery } from '../shared';
import type { DialogProps } from './parts';

type Mode = AdminSchemas['DiscoverySetting']['mode'];

const OPTIONS = [
  { value: 'everyone', label: t('Everyone') },
  { value: 'groups', label: t('Members of their own groups') },
  { value: 'exact', label: t('Exact matches only') },
] as const;

const EFFECTS: Record<Mode, string> = {
  everyone: t('All users and groups are suggested while a user types.'),
  groups: t('Only a user’s own groups and their members are suggested.'),
  exact: t('Only a complete user name, email address or group name is found.'),
};

export function Discovery() {
  const query = useAdminQuery('/v1/discovery', {});
  const saved = query.data?.mode;
  return (
    <Section
      title={t('Whom users can find')}
      description={t('Users can always share with a person whose user name or email address they know.')}
      actions={
        saved && (
          <DialogButton dialog={(onClose) => <DiscoveryDialog saved={saved} onClose={onClose} />}>
            {t('Change visibility')}
          </DialogButton>
        )
      }
    >
      <Loaded query={query} rows={1}>
        {({ mode }) => <p>{EFFECTS[mode]}</p>}
      </Loaded>
    </Section>
  );
}

function DiscoveryDialog({ saved, onClose }: DialogProps & { saved: Mode }) {
  const [mode, setMode] = useState(saved);
  return (
    <ChangeDialog
      title={t('Whom users can find')}
      submitLabel={t('Save')}
      onSubmit={() => admin.PUT('/v1/discovery', { body: { mode } })}
      done={t('The setting is saved.')}
      onClose={onClose}
    >
      <Select label={t('Users can find')} value={mode} options={OPTIONS} onChange={setMode} />
      <p className="muted">{EFFECTS[mode]}</p>
    </ChangeDialog>
  );
}
