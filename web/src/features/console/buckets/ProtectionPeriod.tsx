import { useState } from 'react';
import { formatBytes } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { routes } from '../../../lib/router';
import { LinkButton, Notice } from '../../../ui';
import {
  admin,
  ChangeDialog,
  CountField,
  DialogButton,
  Facts,
  Loaded,
  Section,
  useAdminQuery,
  useCanChange,
} from '../shared';
import type { Bucket } from './bucket';

export function ProtectionPeriod({ bucket }: { bucket: Bucket }) {
  const query = useAdminQuery('/v1/protection/{bucket}', { path: { bucket: bucket.name } });
  const canChange = useCanChange();
  return (
    <Section
      title={t('Protection period')}
      description={t('Every change in this period can be undone, even emptying the trash.')}
    >
      <Loaded query={query} rows={2}>
        {({ days, held_bytes, limit_bytes }) => (
          <>
            <Facts
              facts={[
                [t('Days'), days || t('Off')],
                [t('Storage used'), formatBytes(held_bytes)],
                [t('Limit'), limit_bytes != null && formatBytes(limit_bytes)],
              ]}
            />
            <div className="row wrap card-actions">
              <DialogButton
                dialog={(onClose) => <PeriodDialog bucket={bucket.name} current={days} onClose={onClose} />}
              >
                {t('Change period')}
              </DialogButton>
              {canChange && days > 0 && (
                <LinkButton href={routes.rewind({ id: bucket.name })}>
                  {t('Restore to earlier time')}
                </LinkButton>
              )}
            </div>
          </>
        )}
      </Loaded>
    </Section>
  );
}

function PeriodDialog({
  bucket,
  current,
  onClose,
}: {
  bucket: string;
  current: number;
  onClose: () => void;
}) {
  const [entered, setEntered] = useState<number | null>(current);
  const days = entered ?? current;
  const erases = days < current;
  return (
    <ChangeDialog
      title={t('Protection period')}
      submitLabel={erases ? t('Shorten and erase') : t('Save')}
      danger={erases}
      isSubmitDisabled={days === current}
      onSubmit={() => admin.PUT('/v1/protection/{bucket}', { params: { path: { bucket } }, body: { days } })}
      done={t('Protection period saved')}
      onClose={onClose}
    >
      <CountField
        label={t('Days')}
        hint={t('0 turns the protection off.')}
        value={entered}
        onChange={setEntered}
      />
      {erases && (
        <Notice tone="warning">{t('The history outside the new period is permanently erased.')}</Notice>
      )}
    </ChangeDialog>
  );
}
