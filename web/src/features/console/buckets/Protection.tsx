import { useState, type ReactNode } from 'react';
import { t } from '../../../lib/i18n';
import { ChangeButton, ConfirmChange, Section, Status } from '../shared';
import type { Bucket } from './bucket';
import { Encryption } from './Encryption';
import { LegalHold } from './LegalHold';
import { ObjectLock } from './ObjectLock';
import { ProtectionPeriod } from './ProtectionPeriod';
import { PurgePolicy } from './PurgePolicy';
import { saveSetting } from './settings';
import { toXml } from './xml';

const STATES: Record<string, ReactNode> = {
  off: <Status tone="neutral">{t('Off')}</Status>,
  enabled: <Status tone="accent">{t('On')}</Status>,
  suspended: <Status tone="warning">{t('Suspended')}</Status>,
};

function Versioning({ bucket }: { bucket: Bucket }) {
  const [wanted, setWanted] = useState<'Enabled' | 'Suspended'>();
  const isOn = bucket.versioning === 'enabled';
  const suspends = wanted === 'Suspended';
  return (
    <Section
      title={t('Versioning')}
      description={t('Keeps the earlier version when an object is replaced or deleted.')}
      actions={STATES[bucket.versioning]}
    >
      <div className="row wrap card-actions">
        <ChangeButton
          isDisabled={bucket.object_lock}
          onPress={() => setWanted(isOn ? 'Suspended' : 'Enabled')}
        >
          {isOn ? t('Suspend') : t('Turn on')}
        </ChangeButton>
        {bucket.object_lock && <span className="muted small">{t('Object Lock needs versioning.')}</span>}
      </div>
      {wanted && (
        <ConfirmChange
          title={suspends ? t('Suspend versioning?') : t('Turn on versioning?')}
          confirmLabel={suspends ? t('Suspend') : t('Turn on')}
          danger={suspends}
          done={t('Versioning saved')}
          onConfirm={() =>
            saveSetting(bucket, 'versioning', toXml({ VersioningConfiguration: { Status: wanted } }))
          }
          onClose={() => setWanted(undefined)}
        >
          <p>
            {suspends
              ? t(
                  'What is written from now on cannot be restored after it is replaced or deleted. Existing versions stay.',
                )
              : t(
                  'Old versions count against the quota until a lifecycle rule deletes them. Versioning can be suspended later, but not turned off.',
                )}
          </p>
        </ConfirmChange>
      )}
    </Section>
  );
}

export function Protection({ bucket }: { bucket: Bucket }) {
  return (
    <div className="card-pairs">
      <Versioning bucket={bucket} />
      <ObjectLock bucket={bucket} />
      <Encryption bucket={bucket} />
      <PurgePolicy bucket={bucket} />
      <ProtectionPeriod bucket={bucket} />
      <LegalHold bucket={bucket} />
    </div>
  );
}
