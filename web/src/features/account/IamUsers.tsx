import { useMutation, useQuery } from '@tanstack/react-query';
import { Bot } from 'lucide-react';
import { useState } from 'react';
import { api, queryClient, unwrap, type Schemas } from '../../api';
import { t } from '../../lib/i18n';
import { Badge, Button, ConfirmDialog, displayName, Name, toastError } from '../../ui';
import { Rows, Section } from './parts';

const useIam = (kind: 'users' | 'roles') =>
  useQuery({
    queryKey: ['iam', kind],
    queryFn: () => unwrap(api.GET('/api/v1/account/iam/{kind}', { params: { path: { kind } } })),
  });

async function setDisabled(name: string, disabled: boolean) {
  await unwrap(
    api.PUT('/api/v1/account/iam-users/{name}', { params: { path: { name } }, body: { disabled } }),
  );
  await queryClient.invalidateQueries({ queryKey: ['iam'] });
}

/** Most accounts have no IAM users or roles, and then this shows nothing. */
export function IamUsers() {
  const users = useIam('users');
  const roles = useIam('roles');
  const description = t(
    'They were created with the IAM API, and can use your spaces as far as their policies allow.',
  );
  return (
    <>
      {(users.isError || !!users.data?.length) && (
        <Section title={t('IAM users')} description={description}>
          <Rows query={users} empty={t('You have no IAM users.')}>
            {(user) => <UserRow key={user.id} user={user} />}
          </Rows>
        </Section>
      )}
      {!!roles.data?.length && (
        <Section
          title={t('IAM roles')}
          description={t(
            'Whoever a role trusts can get temporary keys for your account. Change roles with the IAM API.',
          )}
        >
          <Rows query={roles} empty={t('You have no IAM roles.')}>
            {({ id, name }) => (
              <li key={id} className="list-row">
                <Name>{name}</Name>
              </li>
            )}
          </Rows>
        </Section>
      )}
    </>
  );
}

function UserRow({ user: { name, disabled, access_keys } }: { user: Schemas['IamEntry'] }) {
  const [confirming, setConfirming] = useState(false);
  const enable = useMutation({ mutationFn: () => setDisabled(name, false), onError: toastError });
  const values = { name: displayName(name) };
  return (
    <li className="list-row">
      <Bot className="muted" size={20} aria-hidden />
      <div className="grow">
        <Name>{name}</Name>
        <p className="muted small">
          {t('{count, plural, one {# key} other {# keys}}', { count: access_keys.length })}
        </p>
      </div>
      {disabled && <Badge tone="warning">{t('Disabled')}</Badge>}
      <Button
        aria-label={disabled ? t('Enable {name}', values) : t('Disable {name}', values)}
        isPending={enable.isPending}
        onPress={() => (disabled ? enable.mutate() : setConfirming(true))}
      >
        {disabled ? t('Enable') : t('Disable')}
      </Button>
      {confirming && (
        <ConfirmDialog
          title={t('Disable “{name}”?', values)}
          confirmLabel={t('Disable')}
          danger
          onConfirm={() => setDisabled(name, true)}
          onClose={() => setConfirming(false)}
        >
          {t('Its keys stop working until you enable it again. Its temporary keys end for good.')}
        </ConfirmDialog>
      )}
    </li>
  );
}
