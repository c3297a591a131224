import { useMutation } from '@tanstack/react-query';
import { Globe, Laptop, Plus } from 'lucide-react';
import { api, unwrap, type Schemas } from '../../api';
import { t } from '../../lib/i18n';
import { Badge, Button, CopyField, toastError } from '../../ui';
import { reachable, shellWord } from './addresses';
import { credentialsChanged, revokeCredential, useCredentials } from './credentials';
import { RevocableRow, Rows, SecretDialog, Section } from './parts';

function loginCommand(user: string, code: string, address: string, fingerprint: string | undefined): string {
  const words = ['hf', 'login', reachable(address), '--user', user, '--code-stdin'];
  if (fingerprint) words.push('--fingerprint', fingerprint);
  return `echo ${shellWord(code)} | ${words.map(shellWord).join(' ')}`;
}

export function Devices({ user, account }: { user: string; account: Schemas['Account'] }) {
  const credentials = useCredentials('device', 'browser');
  const pair = useMutation({
    mutationFn: () => unwrap(api.POST('/api/v1/account/pairing-code')),
    onError: toastError,
  });
  const { sync_address: address, sync_fingerprint: fingerprint } = account;
  return (
    <Section
      title={t('Devices and browsers')}
      description={
        address
          ? t('Computers that sync with hf, and browsers where you are signed in.')
          : t('Browsers where you are signed in. This server does not offer syncing with hf.')
      }
      action={
        address && (
          <Button icon={Plus} isPending={pair.isPending} onPress={() => pair.mutate()}>
            {t('Pair a device')}
          </Button>
        )
      }
    >
      <Rows query={credentials} empty={t('No devices.')}>
        {({ id, kind, name, created_ms, current }) => (
          <RevocableRow
            key={id}
            icon={kind === 'device' ? Laptop : Globe}
            name={name}
            createdMs={created_ms}
            badge={current && <Badge tone="accent">{t('This browser')}</Badge>}
            consequence={
              kind === 'device'
                ? t('It stops syncing at once. Its files stay on it.')
                : t('That browser is signed out at once.')
            }
            onRevoke={current ? undefined : () => revokeCredential(id)}
          />
        )}
      </Rows>
      {pair.data && address && (
        <SecretDialog
          title={t('Pair a device')}
          onClose={() => {
            pair.reset();
            void credentialsChanged();
          }}
        >
          <p>
            {t(
              'Run this command on the computer that you want to sync. The code works once, for {minutes, plural, one {# minute} other {# minutes}}.',
              { minutes: Math.round(pair.data.seconds / 60) },
            )}
          </p>
          <CopyField label={t('Command')} value={loginCommand(user, pair.data.code, address, fingerprint)} />
          <CopyField label={t('Pairing code')} value={pair.data.code} />
        </SecretDialog>
      )}
    </Section>
  );
}
