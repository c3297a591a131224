import { useMutation, useQuery } from '@tanstack/react-query';
import { Laptop } from 'lucide-react';
import { accountQuery, api, unwrap, useUser } from '../../api';
import { t } from '../../lib/i18n';
import { routes, useLocation } from '../../lib/router';
import { ErrorState, LinkButton, Name, Notice, Skeleton } from '../../ui';
import { reachable } from '../account/addresses';
import { EntryForm } from './EntryForm';
import { EntryFrame } from './EntryFrame';

const TITLE = t('Connect this computer?');

/** Only digits: other text could change the host that receives the pairing code. */
function parsePort(text: string | null): number | undefined {
  return text && /^[1-9]\d{0,4}$/.test(text) && Number(text) <= 65_535 ? Number(text) : undefined;
}

/** Hands a pairing code to `hf login`, which listens on this computer. */
export function ConnectPage() {
  const { searchParams } = useLocation();
  const user = useUser();
  const { data: account, error, refetch } = useQuery(accountQuery);
  const port = parsePort(searchParams.get('port'));
  const state = searchParams.get('state');

  if (!port || !state) {
    return (
      <Refusal title={t('This link is not valid')}>
        {t('Run hf login again, and open the whole address that it prints.')}
      </Refusal>
    );
  }
  if (!user || !account) {
    return (
      <EntryFrame title={TITLE}>
        {error ? <ErrorState error={error} onRetry={refetch} /> : <Skeleton rows={2} />}
      </EntryFrame>
    );
  }
  const { sync_address: address, sync_fingerprint: fingerprint } = account;
  if (!address || !fingerprint) {
    return (
      <Refusal title={t('Syncing is off')}>
        {t('This server does not offer syncing with hf. Ask your administrator to turn it on.')}
      </Refusal>
    );
  }
  const grant = { state, server: reachable(address), fingerprint, user: user.name };
  return <Confirmation device={searchParams.get('device') ?? t('This computer')} port={port} grant={grant} />;
}

function Refusal({ title, children }: { title: string; children: string }) {
  return (
    <EntryFrame title={title} description={children}>
      <LinkButton href={routes.home}>{t('Go to your files')}</LinkButton>
    </EntryFrame>
  );
}

interface ConfirmationProps {
  device: string;
  port: number;
  grant: Record<'state' | 'server' | 'fingerprint' | 'user', string>;
}

function Confirmation({ device, port, grant }: ConfirmationProps) {
  const connect = useMutation({
    mutationFn: () => unwrap(api.POST('/api/v1/account/pairing-code')),
    onSuccess: ({ code }) =>
      location.replace(`http://127.0.0.1:${port}/?${new URLSearchParams({ ...grant, code }).toString()}`),
  });
  return (
    <EntryFrame
      title={TITLE}
      description={t(
        'It will be able to read and change all your files. You can revoke it on your account page.',
      )}
    >
      <div className="card entry-device">
        <Laptop className="muted" size={24} aria-hidden />
        <div className="grow">
          <Name>{device}</Name>
          <Name className="muted small">{t('Signs in as {user}', { user: grant.user })}</Name>
        </div>
      </div>
      <Notice tone="warning">
        {t('Connect only if you have just started to set up Holdfast on this computer.')}
      </Notice>
      <EntryForm submitLabel={t('Connect')} request={connect} onSubmit={connect.mutate} />
      <LinkButton variant="ghost" href={routes.home}>
        {t('Cancel')}
      </LinkButton>
    </EntryFrame>
  );
}
