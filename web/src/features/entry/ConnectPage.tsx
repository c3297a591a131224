import { useMutation, useQuery } from '@tanstack/react-query';
import { Laptop } from 'lucide-react';
import { accountQuery, api, unwrap, useUser } from '../../api';
import { SwitchAccount } from '../../app/sign-out';
import { t } from '../../lib/i18n';
import { routes, useLocation } from '../../lib/router';
import { Button, ErrorState, LinkButton, Name, Notice, Skeleton } from '../../ui';
import { reachable } from '../account/addresses';
import { AppApproval } from './AppApproval';
import { EntryForm } from './EntryForm';
import { EntryFrame } from './EntryFrame';
import { Outcome } from './Outcome';

const TITLE = t('Connect this computer?');

/** Only digits: other text could change the host that receives the pairing code. */
function parsePort(text: string | null): number | undefined {
  return text && /^[1-9]\d{0,4}$/.test(text) && Number(text) <= 65_535 ? Number(text) : undefined;
}

/** The page that an app or `hf login` opens in the browser. */
export function ConnectPage() {
  const flow = useLocation().searchParams.get('flow');
  const user = useUser();
  return flow !== null && user ? (
    <AppApproval key={flow} flow={flow} user={user.name} />
  ) : (
    <ConnectComputer />
  );
}

/** Hands a pairing code to `hf login`, which listens on this computer. */
function ConnectComputer() {
  const { searchParams } = useLocation();
  const user = useUser();
  const { data: account, error, refetch } = useQuery(accountQuery);
  const port = parsePort(searchParams.get('port'));
  const state = searchParams.get('state');

  if (!port || !state) {
    return (
      <Outcome title={t('This link is not valid')}>
        {t('Run hf login again, and open the whole address that it prints.')}
      </Outcome>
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
      <Outcome title={t('Syncing is off')}>
        {t('This server does not offer syncing with hf. Ask your administrator to turn it on.')}
      </Outcome>
    );
  }
  const grant = { state, server: reachable(address), fingerprint, user: user.name };
  return <Confirmation device={searchParams.get('device') ?? t('This computer')} port={port} grant={grant} />;
}

interface ConfirmationProps {
  device: string;
  port: number;
  grant: Record<'state' | 'server' | 'fingerprint' | 'user', string>;
}

function Confirmation({ device, port, grant }: ConfirmationProps) {
  const reply = (fields: Record<string, string>) =>
    location.replace(`http://127.0.0.1:${port}/?${new URLSearchParams(fields).toString()}`);
  // Only the desktop window has a page to return to.
  const canReturn = useLocation().searchParams.has('returns');
  const connect = useMutation({
    mutationFn: () => unwrap(api.POST('/api/v1/account/pairing-code')),
    onSuccess: ({ code }) => reply({ ...grant, code }),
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
      <SwitchAccount />
      {canReturn ? (
        <Button variant="ghost" onPress={() => reply({ cancelled: grant.state })}>
          {t('Cancel')}
        </Button>
      ) : (
        <LinkButton variant="ghost" href={routes.home}>
          {t('Cancel')}
        </LinkButton>
      )}
    </EntryFrame>
  );
}
