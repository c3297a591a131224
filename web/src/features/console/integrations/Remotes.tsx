import { useMutation } from '@tanstack/react-query';
import { useState } from 'react';
import { Form } from 'react-aria-components';
import { ownerLabel, unwrap, type AdminSchemas } from '../../../api';
import { t } from '../../../lib/i18n';
import { Button, Dialog, displayName, ErrorNotice, TextField } from '../../../ui';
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

type Remote = AdminSchemas['RemoteShown'];

interface RemoteDialogProps {
  /** The bucket owner to propose. */
  user?: string;
  onCreated?: (name: string) => void;
  onClose: () => void;
}

export function RemoteDialog({ user = '', onCreated, onClose }: RemoteDialogProps) {
  const all = useAdminQuery('/v1/remotes', {});
  const [form, setForm] = useState({
    name: '',
    url: '',
    region: 'us-east-1',
    access: '',
    secret: '',
    users: user,
  });
  const field = (key: keyof typeof form) => ({
    value: form[key],
    autoComplete: 'off',
    onChange: (value: string) => setForm({ ...form, [key]: value }),
  });
  const name = form.name.trim();
  const exists = all.data?.some((other) => other.name === name);
  async function create() {
    const body = {
      name,
      url: form.url.trim(),
      region: form.region.trim(),
      access_key: form.access.trim(),
      secret_key: form.secret,
      users: form.users
        .split(',')
        .map((owner) => owner.trim())
        .filter(Boolean),
    };
    await admin.POST('/v1/remotes', { body });
    onCreated?.(name);
  }
  return (
    <ChangeDialog
      title={t('New remote')}
      submitLabel={exists ? t('Replace') : t('Create')}
      danger={exists}
      isSubmitDisabled={!all.data}
      done={t('Remote saved')}
      onSubmit={create}
      onClose={onClose}
    >
      <TextField label={t('Name')} isRequired autoFocus {...field('name')} />
      <TextField
        label={t('S3 address')}
        hint={t('Such as https://s3.example.org')}
        isRequired
        inputMode="url"
        {...field('url')}
      />
      <TextField label={t('Region')} isRequired {...field('region')} />
      <TextField label={t('Access key')} isRequired {...field('access')} />
      <TextField
        label={t('Secret key')}
        hint={t('It is not shown again.')}
        type="password"
        isRequired
        {...field('secret')}
        autoComplete="new-password"
      />
      <TextField
        label={t('Allowed owners')}
        hint={t(
          'The users, or group:NAME, whose buckets may be copied there, separated by commas. The root key’s buckets always may.',
        )}
        {...field('users')}
      />
      {exists && <ReplaceNotice name={name} />}
      <ErrorNotice error={all.error} />
    </ChangeDialog>
  );
}

function TestDialog({ name, onClose }: { name: string; onClose: () => void }) {
  const [bucket, setBucket] = useState('');
  const test = useMutation({
    mutationFn: () =>
      unwrap(
        admin.POST('/v1/remotes/{name}/test', {
          params: { path: { name } },
          body: { bucket: bucket.trim() },
        }),
      ),
  });
  return (
    <Dialog title={t('Test {name}', { name: displayName(name) })} onClose={onClose}>
      <Form
        className="stack"
        onSubmit={(event) => {
          event.preventDefault();
          test.mutate();
        }}
      >
        <TextField
          label={t('Bucket on the remote')}
          isRequired
          autoFocus
          value={bucket}
          onChange={setBucket}
        />
        <div className="row">
          <Button type="submit" variant="primary" isPending={test.isPending}>
            {t('Test')}
          </Button>
        </div>
      </Form>
      <TestResult
        result={test.data}
        success={t('The remote accepted the key and has the bucket. The permission to write was not tested.')}
      />
      <ErrorNotice error={test.error} />
    </Dialog>
  );
}

function RemoveDialog({ name, onClose }: { name: string; onClose: () => void }) {
  return (
    <ConfirmChange
      title={t('Remove {name}?', { name: displayName(name) })}
      confirmLabel={t('Remove')}
      done={t('Remote removed')}
      onConfirm={() => admin.DELETE('/v1/remotes/{name}', { params: { path: { name } } })}
      onClose={onClose}
    >
      <p>{t('Replication to it waits until a remote of this name exists again. The copies there stay.')}</p>
    </ConfirmChange>
  );
}

const COLUMNS: Column<Remote>[] = [
  {
    title: t('Name'),
    sort: ({ name }) => name,
    cell: ({ name, url }) => <NameCell name={name} detail={url} />,
  },
  { title: t('Region'), desktopOnly: true, cell: ({ region }) => displayName(region) },
  { title: t('Access key'), desktopOnly: true, cell: ({ access_key }) => <code>{access_key}</code> },
  {
    title: t('Allowed owners'),
    desktopOnly: true,
    cell: ({ users }) => displayName([t('Root key'), ...users.map((user) => ownerLabel(user))].join(', ')),
  },
];

const ACTIONS: Column<Remote> = {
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
};

export function Remotes() {
  const query = useAdminQuery('/v1/remotes', {});
  const columns = useCanChange() ? [...COLUMNS, ACTIONS] : COLUMNS;
  const title = t('Remotes');
  return (
    <Section
      title={title}
      description={t('Other clusters or S3 stores that buckets are replicated to.')}
      actions={<NewButton label={t('New remote')} dialog={(onClose) => <RemoteDialog onClose={onClose} />} />}
    >
      <Loaded query={query} rows={2}>
        {(rows) => (
          <Table
            label={title}
            columns={columns}
            rows={rows}
            rowKey={({ name }) => name}
            empty={t('There is no remote yet.')}
          />
        )}
      </Loaded>
    </Section>
  );
}
