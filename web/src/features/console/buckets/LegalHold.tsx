import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { t } from '../../../lib/i18n';
import { Button, ErrorNotice } from '../../../ui';
import { changesQuery, DAY_MS } from '../../rewind/changes';
import {
  admin,
  ChangeButton,
  ConfirmChange,
  DialogButton,
  Loaded,
  Section,
  Status,
  useAdminChange,
  useAdminQuery,
  useCanChange,
} from '../shared';
import type { Bucket } from './bucket';
import { HeldFilesDialog } from './HeldFilesDialog';

const useProtection = (bucket: string) => useAdminQuery('/v1/protection/{bucket}', { path: { bucket } });

export function HoldMark({ bucket }: { bucket: Bucket }) {
  return useProtection(bucket.name).data?.legal_hold && <Status tone="warning">{t('Legal hold')}</Status>;
}

export function LegalHold({ bucket: { name } }: { bucket: Bucket }) {
  const query = useProtection(name);
  const canChange = useCanChange();
  const setHold = (on: boolean) => admin.PUT('/v1/legal-holds', { body: { bucket: name, on } });
  const place = useAdminChange(() => setHold(true), t('Legal hold placed'));
  const release = (onClose: () => void) => (
    <ConfirmChange
      title={t('Release the legal hold?')}
      confirmLabel={t('Release hold')}
      done={t('Legal hold released')}
      onConfirm={() => setHold(false)}
      onClose={onClose}
    >
      <p>
        {t(
          'The history stays for one more protection period. After that, what is older than the period is permanently erased.',
        )}
      </p>
    </ConfirmChange>
  );
  const status = query.data?.legal_hold ? (
    <Status tone="warning">{t('On hold')}</Status>
  ) : (
    <Status tone="neutral">{t('Off')}</Status>
  );
  return (
    <Section
      title={t('Legal hold')}
      description={t('During a hold, nothing in the history expires or can be erased. People keep working.')}
      actions={query.data && status}
    >
      <Loaded query={query} rows={1}>
        {({ legal_hold }) =>
          legal_hold ? (
            <>
              <p className="muted small">{t('The audit log records each listing, download and export.')}</p>
              <div className="row wrap card-actions">
                {canChange && <BrowseButton space={name} />}
                <DialogButton dialog={release}>{t('Release hold')}</DialogButton>
              </div>
            </>
          ) : (
            <div className="row wrap card-actions">
              <ChangeButton isPending={place.isPending} onPress={() => place.mutate()}>
                {t('Put on hold')}
              </ChangeButton>
            </div>
          )
        }
      </Loaded>
    </Section>
  );
}

function BrowseButton({ space }: { space: string }) {
  const [now] = useState(Date.now);
  const [isOpen, setOpen] = useState(false);
  const { data, error } = useQuery(changesQuery({ space, start_ms: now, slot_ms: DAY_MS }));
  if (!data?.may_browse) return <ErrorNotice error={error} />;
  return (
    <>
      <Button onPress={() => setOpen(true)}>{t('Browse an earlier time')}</Button>
      {isOpen && <HeldFilesDialog space={space} timeline={data} onClose={() => setOpen(false)} />}
    </>
  );
}
