// Access keys, wherever the console lists them.
import { Trash2 } from 'lucide-react';
import type { AdminSchemas } from '../../../api';
import { formatDateTime, formatWhen } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { displayName, Name, Page } from '../../../ui';
import { ROOT_OWNER } from '../buckets/bucket';
import {
  admin,
  ChangeButton,
  ConfirmChange,
  DialogButton,
  ListTable,
  Loaded,
  Status,
  useAdminChange,
  useAdminQuery,
  type Column,
} from '../shared';
import { Issuer, OwnerLink } from './parts';

type Key = AdminSchemas['KeyShown'];

function Actions({ accessKey: { access_key, disabled } }: { accessKey: Key }) {
  const params = { path: { access_key } };
  const name = displayName(access_key);
  const verb = disabled ? t('Enable') : t('Disable');
  const toggle = useAdminChange(
    (disable: boolean) => admin.PATCH('/v1/keys/{access_key}', { params, body: { disabled: disable } }),
    (_, disable) => (disable ? t('The key is disabled.') : t('The key is enabled.')),
  );
  const revoke = (onClose: () => void) => (
    <ConfirmChange
      title={t('Revoke the key {name}?', { name })}
      confirmLabel={t('Revoke')}
      onConfirm={() => admin.DELETE('/v1/keys/{access_key}', { params })}
      onClose={onClose}
    >
      {t(
        'Programs that use this key lose access. This cannot be undone. Temporary keys that were obtained with it work until they expire or their user is signed out everywhere.',
      )}
    </ConfirmChange>
  );
  return (
    <div className="row">
      <ChangeButton
        aria-label={disabled ? t('Enable {name}', { name }) : t('Disable {name}', { name })}
        isPending={toggle.isPending}
        onPress={() => toggle.mutate(!disabled)}
      >
        {verb}
      </ChangeButton>
      <DialogButton
        variant="ghost"
        className="button-icon"
        icon={Trash2}
        aria-label={t('Revoke {name}', { name })}
        dialog={revoke}
      />
    </div>
  );
}

function KeyName({ accessKey: { access_key, user, iam_user, disabled, root, expires } }: { accessKey: Key }) {
  return (
    <>
      <code>
        <Name className="people-key">{access_key}</Name>
      </code>
      {!root && (
        <Name className="muted small people-key phone-only">
          {user === ROOT_OWNER ? t('Root account') : user}
        </Name>
      )}
      {iam_user && <Name className="muted small people-key">{t('IAM user {iam_user}', { iam_user })}</Name>}
      {root && (
        <p className="muted small">
          {expires
            ? t('Root key, until {time}', { time: formatDateTime(Date.parse(expires)) })
            : t('Root key')}
        </p>
      )}
      {disabled && <Status tone="warning">{t('Disabled')}</Status>}
    </>
  );
}

const ACCOUNT: Column<Key> = {
  title: t('Account'),
  sort: ({ user }) => user,
  cell: ({ user }) => <OwnerLink owner={user} />,
  desktopOnly: true,
};

const LAST_USED: Column<Key> = {
  title: t('Last used'),
  sort: ({ last_used_ms }) => last_used_ms,
  cell: ({ last_used_ms }) =>
    last_used_ms == null ? <span className="muted">{t('No use recorded')}</span> : formatWhen(last_used_ms),
  desktopOnly: true,
};

const COLUMNS: Column<Key>[] = [
  {
    title: t('Access key'),
    sort: ({ access_key }) => access_key,
    cell: (key) => <KeyName accessKey={key} />,
  },
  ACCOUNT,
  {
    title: t('Created by'),
    sort: ({ issuer }) => issuer,
    cell: ({ issuer }) => <Issuer issuer={issuer} />,
    desktopOnly: true,
  },
  {
    title: t('Created'),
    sort: ({ created_ms }) => created_ms,
    cell: ({ created_ms }) => created_ms > 0 && formatWhen(created_ms),
    desktopOnly: true,
  },
  LAST_USED,
  { title: t('Actions'), kind: 'actions', cell: (key) => !key.root && <Actions accessKey={key} /> },
];

const SEARCH = {
  label: t('Search by key, user or creator'),
  text: (key: Key) => [key.access_key, key.user, key.iam_user, key.issuer].join(' '),
};

interface KeyTableProps {
  label: string;
  keys: Key[];
  empty: string;
  /** For keys of several accounts. */
  showAccount?: boolean;
  /** Only GET /v1/keys reports the last use. */
  showLastUse?: boolean;
  searchable?: boolean;
}

export function KeyTable({ keys, showAccount, showLastUse, searchable, ...table }: KeyTableProps) {
  return (
    <ListTable
      {...table}
      columns={COLUMNS.filter(
        (column) => (showAccount || column !== ACCOUNT) && (showLastUse || column !== LAST_USED),
      )}
      rows={keys}
      rowKey={(key) => key.access_key}
      search={searchable ? SEARCH : undefined}
    />
  );
}

export function KeysPage() {
  const query = useAdminQuery('/v1/keys', {});
  return (
    <Page
      title={t('S3 keys')}
      description={t('The keys of all users and IAM users. Create one on a user’s page.')}
    >
      <Loaded query={query}>
        {(keys) => (
          <KeyTable
            label={t('S3 keys')}
            keys={keys}
            empty={t('There are no keys.')}
            showAccount
            showLastUse
            searchable
          />
        )}
      </Loaded>
    </Page>
  );
}
