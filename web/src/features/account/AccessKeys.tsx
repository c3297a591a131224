import { useMutation, useQuery } from '@tanstack/react-query';
import { KeyRound, Plus } from 'lucide-react';
import { api, queryClient, unwrap, type Schemas } from '../../api';
import { t } from '../../lib/i18n';
import { Badge, Button, CopyField, toastError } from '../../ui';
import { reachable } from './addresses';
import { RevocableRow, Rows, SecretDialog, Section } from './parts';

export function AccessKeys({ account }: { account: Schemas['Account'] }) {
  const keys = useQuery({
    queryKey: ['access-keys'],
    queryFn: () => unwrap(api.GET('/api/v1/account/keys')),
  });
  const create = useMutation({
    mutationFn: () => unwrap(api.POST('/api/v1/account/keys')),
    onSuccess: () => keys.refetch(),
    onError: toastError,
  });
  const endpoint = <CopyField label={t('S3 endpoint')} value={reachable(account.s3_url)} />;

  async function revoke(access_key: string) {
    await unwrap(api.DELETE('/api/v1/account/keys/{access_key}', { params: { path: { access_key } } }));
    await Promise.all([keys.refetch(), queryClient.invalidateQueries({ queryKey: ['iam'] })]);
  }

  return (
    <Section
      title={t('S3 keys')}
      description={t('For backup tools and other S3 clients. Each of your spaces is a bucket.')}
      action={
        <Button icon={Plus} isPending={create.isPending} onPress={() => create.mutate()}>
          {t('New S3 key')}
        </Button>
      }
    >
      {endpoint}
      <Rows query={keys} empty={t('You have no S3 keys.')}>
        {({ access_key, created_ms, disabled, iam_user }) => (
          <RevocableRow
            key={access_key}
            icon={KeyRound}
            name={access_key}
            createdMs={created_ms}
            detail={iam_user ? t('IAM user {name}', { name: iam_user }) : undefined}
            badge={disabled && <Badge tone="warning">{t('Disabled')}</Badge>}
            consequence={t('Programs that use this key lose access.')}
            onRevoke={() => revoke(access_key)}
          />
        )}
      </Rows>
      {create.data && (
        <SecretDialog title={t('Your S3 key')} onClose={create.reset}>
          {endpoint}
          <CopyField label={t('Access key')} value={create.data.access_key} />
          <CopyField
            label={t('Secret key')}
            value={create.data.secret_key}
            hint={t('Copy it now. It cannot be shown again.')}
          />
        </SecretDialog>
      )}
    </Section>
  );
}
