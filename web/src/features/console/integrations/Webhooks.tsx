import { useMutation } from '@tanstack/react-query';
import { useState } from 'react';
import { unwrap, type AdminSchemas } from '../../../api';
import { t } from '../../../lib/i18n';
import { Button, Checkbox, Dialog, displayName, ErrorNotice, Notice, TextField } from '../../../ui';
import {
  admin,
  ChangeDialog,
  ConfirmChange,
  DialogButton,
  Loaded,
  Section,
  Table,
  useAdminQuery,
  useCanChange,
  type Column,
} from '../shared';
import { NameCell, NewButton, ReplaceNotice, TestResult } from './parts';

type Webhook = AdminSchemas['WebhookShown'];

export function WebhookDialog({
  onCreated,
  onClose,
}: {
  onCreated?: (webhook: Webhook) => void;
  onClose: () => void;
}) {
  const all = useAdminQuery('/v1/webhooks', {});
  const [name, setName] = useState('');
  const [url, setUrl] = useState('');
  const [token, setToken] = useState('');
  const [isMinio, setIsMinio] = useState(false);
  const exists = all.data?.some((other) => other.name === name.trim());
  async function create() {
    const format: Webhook['format'] = isMinio ? 'minio' : 's3';
    const body = { name: name.trim(), url: url.trim(), token: token || undefined, format };
    const created = await unwrap(admin.POST('/v1/webhooks', { body }));
    onCreated?.(created);
  }
  return (
    <ChangeDialog
      title={t('New webhook or broker')}
      submitLabel={exists ? t('Replace') : t('Create')}
      danger={exists}
      isSubmitDisabled={!all.data}
      done={t('Target saved')}
      onSubmit={create}
      onClose={onClose}
    >
      <TextField label={t('Name')} isRequired autoFocus autoComplete="off" value={name} onChange={setName} />
      <TextField
        label={t('URL')}
        hint={t(
          'Such as https://HOST/PATH, amqp://USER@HOST?exchange=NAME, kafka://HOST/TOPIC, mqtt://HOST/TOPIC, nats://HOST/SUBJECT or redis://HOST?key=KEY. For TLS to a broker, add +tls to the scheme.',
        )}
        isRequired
        autoComplete="off"
        inputMode="url"
        value={url}
        onChange={setUrl}
      />
      <TextField
        label={t('Token or password')}
        hint={t('Optional. A webhook gets it as a bearer token. It is not shown again.')}
        type="password"
        autoComplete="new-password"
        value={token}
        onChange={setToken}
      />
      <Checkbox isSelected={isMinio} onChange={setIsMinio}>
        {t('Send events in MinIO’s format')}
      </Checkbox>
      {exists && <ReplaceNotice name={name.trim()} />}
      <ErrorNotice error={all.error} />
    </ChangeDialog>
  );
}

function TestDialog({ name, onClose }: { name: string; onClose: () => void }) {
  const test = useMutation({
    mutationFn: () => unwrap(admin.POST('/v1/webhooks/{name}/test', { params: { path: { name } } })),
  });
  const footer = (
    <Button variant="primary" isPending={test.isPending} onPress={() => test.mutate()}>
      {t('Send test event')}
    </Button>
  );
  return (
    <Dialog title={t('Test {name}', { name: displayName(name) })} footer={footer} onClose={onClose}>
      <p>{t('The target gets one s3:TestEvent. This can take up to 20 seconds.')}</p>
      <TestResult result={test.data} success={t('The target accepted the test event.')} />
      <ErrorNotice error={test.error} />
    </Dialog>
  );
}

function RemoveDialog({ name, onClose }: { name: string; onClose: () => void }) {
  return (
    <ConfirmChange
      title={t('Remove {name}?', { name: displayName(name) })}
      confirmLabel={t('Remove')}
      done={t('Target removed')}
      onConfirm={() => admin.DELETE('/v1/webhooks/{name}', { params: { path: { name } } })}
      onClose={onClose}
    >
      <p>
        {t('Events for it wait until a target of this name exists again, or until their rules are removed.')}
      </p>
    </ConfirmChange>
  );
}

const COLUMNS: Column<Webhook>[] = [
  {
    title: t('Name'),
    sort: ({ name }) => name,
    cell: ({ name, url }) => <NameCell name={name} detail={url} />,
  },
  {
    title: t('Token or password'),
    desktopOnly: true,
    cell: ({ has_token }) => (has_token ? t('Stored') : t('None')),
  },
  {
    title: t('Event format'),
    desktopOnly: true,
    cell: ({ format }) => (format === 'minio' ? 'MinIO' : 'S3'),
  },
  {
    title: t('Actions'),
    kind: 'actions',
    cell: ({ name }) => (
      <div className="row">
        <DialogButton dialog={(onClose) => <TestDialog name={name} onClose={onClose} />}>
          {t('Test')}
        </DialogButton>
        <DialogButton dialog={(onClose) => <RemoveDialog name={name} onClose={onClose} />}>
          {t('Remove')}
        </DialogButton>
      </div>
    ),
  },
];

export function Webhooks() {
  const canChange = useCanChange();
  const query = useAdminQuery('/v1/webhooks', {}, { enabled: canChange });
  const title = t('Webhooks and brokers');
  return (
    <Section
      title={title}
      description={t('They receive a bucket’s events, by the rules on its Events tab.')}
      actions={
        <NewButton
          label={t('New webhook or broker')}
          dialog={(onClose) => <WebhookDialog onClose={onClose} />}
        />
      }
    >
      {canChange ? (
        <Loaded query={query} rows={2}>
          {(rows) => (
            <Table
              label={title}
              columns={COLUMNS}
              rows={rows}
              rowKey={({ name }) => name}
              empty={t('There is no webhook or broker yet.')}
            />
          )}
        </Loaded>
      ) : (
        <Notice>
          {t('A read-only administrator cannot see them, because their addresses can hold credentials.')}
        </Notice>
      )}
    </Section>
  );
}
