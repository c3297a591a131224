import { useState, type ReactNode } from 'react';
import { ChangeButton, ConfirmChange, Section, Status } from '../shared';
import type { Bucket } from './bucket';
import { Encryption } from './Encryption';
import { ObjectLock } from './ObjectLock';
import { PurgePolicy } from './PurgePolicy';
import { saveSetting } from './settings';
import { toXml } from './xml';

const STATES: Record<string, ReactNode> = {
  off: <Status tone="neutral">Off</Status>,
  enabled: <Status tone="accent">On</Status>,
  suspended: <Status tone="warning">Suspended</Status>,
};

function Versioning({ bucket }: { bucket: Bucket }) {
  const [wanted, setWanted] = useState<'Enabled' | 'Suspended'>();
  const isOn = bucket.versioning === 'enabled';
  const suspends = wanted === 'Suspended';
  return (
    <Section
      title="Versioning"
      description="Keeps the earlier version when an object is replaced or deleted."
      actions={STATES[bucket.versioning]}
    >
      <div className="row wrap card-actions">
        <ChangeButton
          isDisabled={bucket.object_lock}
          onPress={() => setWanted(isOn ? 'Suspended' : 'Enabled')}
        >
          {isOn ? 'Suspend' : 'Turn on'}
        </ChangeButton>
        {bucket.object_lock && <span className="muted small">Object Lock needs versioning.</span>}
      </div>
      {wanted && (
        <ConfirmChange
          title={suspends ? 'Suspend versioning?' : 'Turn on versioning?'}
          confirmLabel={suspends ? 'Suspend' : 'Turn on'}
          danger={suspends}
          done="Versioning saved"
          onConfirm={() =>
            saveSetting(bucket, 'versioning', toXml({ VersioningConfiguration: { Status: wanted } }))
          }
          onClose={() => setWanted(undefined)}
        >
          <p>
            {suspends
              ? 'What is written from now on cannot be restored after it is replaced or deleted. Existing versions stay.'
              : 'Old versions count against the quota until a lifecycle rule deletes them. Versioning can be suspended later, but not turned off.'}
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
    </div>
  );
}
