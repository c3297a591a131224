import { useState } from 'react';
import type { AdminSchemas } from '../../../api';
import { t } from '../../../lib/i18n';
import { Notice, Select } from '../../../ui';
import { admin, ChangeDialog, DialogButton, Facts, Section, Status } from '../shared';
import type { Bucket } from './bucket';

type Mode = AdminSchemas['ContentSearchMode'];

const MODES: readonly Mode[] = ['default', 'on', 'off'];
const LABELS: Record<Mode, string> = { default: t('Default'), on: t('On'), off: t('Off') };

function ModeDialog({ bucket, onClose }: { bucket: Bucket; onClose: () => void }) {
  const current = bucket.content_search;
  const [mode, setMode] = useState(current.mode);
  const params = { path: { bucket: bucket.name } };
  return (
    <ChangeDialog
      title={t('Content search')}
      submitLabel={t('Save')}
      isSubmitDisabled={mode === current.mode}
      done={t('Content search saved')}
      onSubmit={() => admin.PUT('/v1/content-search/{bucket}', { params, body: { mode } })}
      onClose={onClose}
    >
      <p>{t('By default, it is on for spaces without encryption, and off for all other buckets.')}</p>
      <Select
        label={t('Setting')}
        value={mode}
        options={MODES.map((value) => ({ value, label: LABELS[value] }))}
        onChange={setMode}
      />
      {mode === 'on' && (
        <Notice tone={current.encrypted ? 'warning' : 'neutral'}>
          {t('The text of encrypted files is indexed too, and the index stores it without encryption.')}
        </Notice>
      )}
    </ChangeDialog>
  );
}

export function ContentSearch({ bucket }: { bucket: Bucket }) {
  const { mode, enabled } = bucket.content_search;
  return (
    <Section
      title={t('Content search')}
      description={t('Finds files by the text in them. Names are always searched.')}
      actions={<Status tone={enabled ? 'accent' : 'neutral'}>{enabled ? t('On') : t('Off')}</Status>}
    >
      <Facts facts={[[t('Setting'), LABELS[mode]]]} />
      <div className="row card-actions">
        <DialogButton dialog={(onClose) => <ModeDialog bucket={bucket} onClose={onClose} />}>
          {t('Change')}
        </DialogButton>
      </div>
    </Section>
  );
}
