import { useMutation } from '@tanstack/react-query';
import { useState } from 'react';
import { unwrap, type AdminSchemas } from '../../../api';
import { formatDuration } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { Button, Checkbox, CopyField, Dialog, ErrorNotice } from '../../../ui';
import { shellWord } from '../../account/addresses';
import { admin, CodeField } from '../shared';

type JoinToken = AdminSchemas['JoinToken'];

const ROLES = {
  storage: t('Storage: holds shards on its disks'),
  gateway: t('Gateway: serves S3, sync and the web app'),
  meta: t('Metadata: a member of the quorum'),
};

function exampleConfig(roles: string[]): string {
  return [
    'data = "/var/lib/holdfast"',
    'name = "NAME"',
    `roles = ${JSON.stringify(roles)}`,
    'place = "ZONE/RACK/NAME"',
    'listen = "ADDRESS:7400"',
    ...(roles.includes('gateway') ? ['s3 = "0.0.0.0:9000"'] : []),
    ...(roles.includes('storage') ? ['[[device]]', 'dir = "/mnt/disk1/holdfast"'] : []),
  ].join('\n');
}

function Instructions({ roles, join }: { roles: string[]; join: JoinToken }) {
  const [config, setConfig] = useState(exampleConfig(roles));
  return (
    <>
      <CodeField
        label={t('1. Save this as holdfast.toml on the new host')}
        rows={8}
        value={config}
        onChange={setConfig}
      >
        {t('Replace the words in capitals, and check the paths.')}
      </CodeField>
      <CopyField
        label={t('2. Run this command there')}
        rows={4}
        value={`HOLDFAST_JOIN_TOKEN=${shellWord(join.token)} holdfast server --config holdfast.toml --join ${shellWord(join.address)}`}
        hint={t('The token admits one host within {duration}. It is shown only now.', {
          duration: formatDuration(join.seconds),
        })}
      />
    </>
  );
}

export function AddHostDialog({ onClose }: { onClose: () => void }) {
  const [roles, setRoles] = useState(['storage']);
  const create = useMutation({
    mutationFn: () => unwrap(admin.POST('/v1/join-tokens', { body: { roles } })),
  });
  const footer = create.data ? (
    <Button variant="primary" onPress={onClose}>
      {t('Done')}
    </Button>
  ) : (
    <>
      <Button onPress={onClose}>{t('Cancel')}</Button>
      <Button
        variant="primary"
        isDisabled={roles.length === 0}
        isPending={create.isPending}
        onPress={() => create.mutate()}
      >
        {t('Show the command')}
      </Button>
    </>
  );
  return (
    <Dialog title={t('Add a host')} wide footer={footer} onClose={onClose}>
      {create.data ? (
        <Instructions roles={roles} join={create.data} />
      ) : (
        <div role="group" aria-label={t('Roles')}>
          <p className="muted">{t('Choose the roles that the new host may have.')}</p>
          {Object.entries(ROLES).map(([role, label]) => (
            <Checkbox
              key={role}
              isSelected={roles.includes(role)}
              isDisabled={create.isPending}
              onChange={(on) => setRoles(on ? [...roles, role] : roles.filter((other) => other !== role))}
            >
              {label}
            </Checkbox>
          ))}
        </div>
      )}
      <ErrorNotice error={create.error} />
    </Dialog>
  );
}
