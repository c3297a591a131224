// Shares with users and groups, wherever the console lists them.
import { useQuery } from '@tanstack/react-query';
import { Trash2 } from 'lucide-react';
import { useState } from 'react';
import { ownerLabel, unwrap, type AdminSchemas } from '../../../api';
import type { paths } from '../../../api/admin-schema';
import { t } from '../../../lib/i18n';
import { joinPath } from '../../../lib/paths';
import { displayName, Name, Page } from '../../../ui';
import {
  admin,
  adminQuery,
  ChangeDialog,
  ConfirmChange,
  DialogButton,
  ListTable,
  Loaded,
  PagedTable,
  Status,
  type Column,
} from '../shared';
import { NameField } from './NameField';
import { OwnerLink, type DialogProps } from './parts';

type Share = AdminSchemas['ShareShown'];
type Filter = NonNullable<paths['/v1/shares']['get']['parameters']['query']>;

/** The most that the server returns at once. */
const PAGE_MAX = 1000;

const target = ({ bucket, path }: Share) => joinPath(bucket, path);
const nameOf = ({ bucket, path, guest }: Share) => ({ bucket, path, guest });

function AdoptDialog({ share, onClose }: DialogProps & { share: Share }) {
  const [issuer, setIssuer] = useState('');
  return (
    <ChangeDialog
      title={t('Adopt this share?')}
      submitLabel={t('Adopt')}
      onSubmit={() =>
        admin.POST('/v1/shares/adopt', { body: { ...nameOf(share), issuer: issuer.trim() || null } })
      }
      done={t('The share is adopted.')}
      onClose={onClose}
    >
      <p>
        {t(
          '{issuer} gave this share and can no longer share here. Adopting it gives {guest} {role, select, editor {editor} other {viewer}} access to “{name}” again.',
          {
            issuer: ownerLabel(share.issuer),
            guest: ownerLabel(share.guest),
            role: share.role,
            name: displayName(target(share)),
          },
        )}
      </p>
      <NameField
        kind="user"
        label={t('In the name of (optional)')}
        placeholder={t('The owner or team')}
        value={issuer}
        onChange={setIssuer}
      />
    </ChangeDialog>
  );
}

function Actions({ share }: { share: Share }) {
  const [what, who] = [displayName(target(share)), ownerLabel(share.guest)];
  const remove = (onClose: () => void) => (
    <ConfirmChange
      title={t('Remove this share?')}
      confirmLabel={t('Remove')}
      onConfirm={() => admin.POST('/v1/shares/remove', { body: nameOf(share) })}
      done={t('The share is removed.')}
      onClose={onClose}
    >
      {t('“{name}” is no longer shared with {guest}. The files stay.', { name: what, guest: who })}
    </ConfirmChange>
  );
  return (
    <div className="row">
      {share.suspended && (
        <DialogButton
          aria-label={t('Adopt the share of {name} with {guest}', { name: what, guest: who })}
          dialog={(onClose) => <AdoptDialog share={share} onClose={onClose} />}
        >
          {t('Adopt')}
        </DialogButton>
      )}
      <DialogButton
        variant="ghost"
        className="button-icon"
        icon={Trash2}
        aria-label={t('Remove the share of {name} with {guest}', { name: what, guest: who })}
        dialog={remove}
      />
    </div>
  );
}

const COLUMNS: Column<Share>[] = [
  {
    title: t('File or folder'),
    sort: target,
    cell: (share) => (
      <>
        <Name className="people-path">{target(share)}</Name>
        <Name className="people-path muted small phone-only">
          {t('{guest}, {role, select, editor {editor} other {viewer}}', {
            guest: ownerLabel(share.guest),
            role: share.role,
          })}
        </Name>
        {share.suspended && <Status tone="warning">{t('Suspended')}</Status>}
      </>
    ),
  },
  {
    title: t('Shared with'),
    sort: ({ guest }) => guest,
    desktopOnly: true,
    cell: ({ guest, role }) => (
      <>
        <OwnerLink owner={guest} />
        <span className="muted small">{role === 'editor' ? t('Editor') : t('Viewer')}</span>
      </>
    ),
  },
  {
    title: t('Shared by'),
    sort: ({ issuer }) => issuer,
    cell: ({ issuer }) => <OwnerLink owner={issuer} />,
    desktopOnly: true,
  },
  { title: t('Actions'), kind: 'actions', cell: (share) => <Actions share={share} /> },
];

export function ShareTable({ filter, ...table }: { label: string; empty: string; filter?: Filter }) {
  return (
    <PagedTable
      {...table}
      query={({ after, limit }) => adminQuery('/v1/shares', { query: { ...filter, after, limit } })}
      columns={COLUMNS}
      rowKey={({ position }) => position}
    />
  );
}

async function sharesWith(guests: string[]): Promise<Share[]> {
  const shares: Share[] = [];
  for (const guest of guests) {
    let after: string | undefined;
    do {
      const page: Share[] = await unwrap(
        admin.GET('/v1/shares', { params: { query: { guest, after, limit: PAGE_MAX } } }),
      );
      shares.push(...page);
      after = page[PAGE_MAX - 1]?.position;
    } while (after !== undefined);
  }
  return shares;
}

/** The shares with any of `guests`. */
export function ReceivedShares({ guests, empty }: { guests: string[]; empty: string }) {
  const query = useQuery({
    queryKey: ['admin', 'received-shares', guests],
    queryFn: () => sharesWith(guests),
  });
  return (
    <Loaded query={query} rows={1}>
      {(rows) => (
        <ListTable
          label={t('Received shares')}
          columns={COLUMNS}
          rows={rows}
          rowKey={({ position }) => position}
          empty={empty}
        />
      )}
    </Loaded>
  );
}

export function SharesPage() {
  return (
    <Page
      title={t('Shares')}
      description={t(
        'Files and folders that are shared with users and groups. A share is suspended while the user who gave it is disabled, deleted or no longer in the team.',
      )}
    >
      <ShareTable label={t('Shares')} empty={t('Nothing is shared.')} />
    </Page>
  );
}
