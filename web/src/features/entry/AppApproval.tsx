import { useMutation, useQuery } from '@tanstack/react-query';
import { MonitorSmartphone } from 'lucide-react';
import { useState } from 'react';
import { api, isApiError, unwrap } from '../../api';
import { formatDateTime } from '../../lib/format';
import { t } from '../../lib/i18n';
import { Button, ErrorState, Name, Notice, Skeleton } from '../../ui';
import { EntryForm } from './EntryForm';
import { EntryFrame } from './EntryFrame';
import { Outcome } from './Outcome';

const TITLE = t('Connect this app?');

/** Asks whether the app that has opened this page may sign in. */
export function AppApproval({ flow, user }: { flow: string; user: string }) {
  const [isCancelled, setIsCancelled] = useState(false);
  const request = useQuery({
    queryKey: ['app-login', flow],
    queryFn: () => unwrap(api.GET('/api/v1/account/app-login', { params: { query: { flow } } })),
  });
  const approve = useMutation({
    mutationFn: () => unwrap(api.POST('/api/v1/account/app-login', { body: { flow } })),
  });

  if (approve.isSuccess) {
    return <Outcome title={t('App approved')}>{t('You can close this page and return to the app.')}</Outcome>;
  }
  if (isCancelled) {
    return <Outcome title={t('App not connected')}>{t('You can close this page.')}</Outcome>;
  }
  if (isApiError(approve.error ?? request.error, 'not_found')) {
    return (
      <Outcome title={t('This link is not valid')}>
        {t('It has expired or was used already. Start the sign-in again in the app.')}
      </Outcome>
    );
  }
  if (!request.data) {
    return (
      <EntryFrame title={TITLE}>
        {request.error ? (
          <ErrorState error={request.error} onRetry={request.refetch} />
        ) : (
          <Skeleton rows={2} />
        )}
      </EntryFrame>
    );
  }
  const { app, address, started_ms: startedMs } = request.data;
  return (
    <EntryFrame
      title={TITLE}
      description={t(
        'It will be able to read and change all your files. You can revoke it on your account page.',
      )}
    >
      <div className="card entry-device">
        <MonitorSmartphone className="muted" size={24} aria-hidden />
        <div className="grow">
          <Name>{app}</Name>
          <Name className="muted small">{t('Signs in as {user}', { user })}</Name>
          <p className="muted small">{t('From the address {address}', { address })}</p>
          <p className="muted small">{formatDateTime(startedMs)}</p>
        </div>
      </div>
      <Notice tone="warning">
        {t(
          'Approve only if you have just started this sign-in yourself. If you were sent this link, cancel.',
        )}
      </Notice>
      <EntryForm submitLabel={t('Approve')} request={approve} onSubmit={approve.mutate} />
      <Button variant="ghost" isDisabled={approve.isPending} onPress={() => setIsCancelled(true)}>
        {t('Cancel')}
      </Button>
    </EntryFrame>
  );
}
