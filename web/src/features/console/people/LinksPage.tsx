import { useState } from 'react';
import { Link } from 'react-aria-components';
import type { AdminSchemas } from '../../../api';
import { formatCount, formatDate, formatWhen } from '../../../lib/format';
import { joinPath } from '../../../lib/paths';
import { displayName, Name, Page } from '../../../ui';
import { admin, adminQuery, ConfirmChange, DialogButton, PagedTable, Status, type Column } from '../shared';
import { LinkPolicy } from './LinkPolicy';
import { userUrl } from './model';

type PublicLink = AdminSchemas['LinkShown'];

const target = ({ bucket, path }: PublicLink) => joinPath(bucket, path);

function Target({ link }: { link: PublicLink }) {
  const terms = [
    link.kind === 'upload' ? 'Upload' : 'Download',
    link.has_password ? 'Password' : 'No password',
    link.downloads_left != null && `${formatCount(link.downloads_left, link.kind)} left`,
  ];
  return (
    <>
      <Name className="people-path">{target(link)}</Name>
      <p className="muted small">{terms.filter(Boolean).join(' · ')}</p>
      <Ended link={link} />
    </>
  );
}

function Ended({ link: { expires_ms, downloads_left, active } }: { link: PublicLink }) {
  const [now] = useState(Date.now);
  if (downloads_left === 0) return <Status tone="neutral">Used up</Status>;
  if (expires_ms != null && expires_ms <= now) return <Status tone="neutral">Expired</Status>;
  return !active && <Status tone="neutral">Inactive</Status>;
}

function RevokeButton({ link }: { link: PublicLink }) {
  const name = displayName(target(link));
  const dialog = (onClose: () => void) => (
    <ConfirmChange
      title="Revoke this link?"
      confirmLabel="Revoke"
      onConfirm={() =>
        admin.DELETE('/v1/links/{bucket}/{id}', { params: { path: { bucket: link.bucket, id: link.id } } })
      }
      done="The link is revoked."
      onClose={onClose}
    >
      The link to “{name}” stops working at once, for everyone who has it. The files stay. This cannot be
      undone.
    </ConfirmChange>
  );
  return (
    <DialogButton aria-label={`Revoke the link to ${name}`} dialog={dialog}>
      Revoke
    </DialogButton>
  );
}

const COLUMNS: Column<PublicLink>[] = [
  { title: 'File or folder', cell: (link) => <Target link={link} /> },
  {
    title: 'Created by',
    cell: ({ creator }) => (
      <Link href={userUrl(creator)}>
        <Name>{creator}</Name>
      </Link>
    ),
    desktopOnly: true,
  },
  { title: 'Created', cell: ({ created_ms }) => formatWhen(created_ms), desktopOnly: true },
  {
    title: 'Expires',
    cell: ({ expires_ms }) => (expires_ms == null ? 'Never' : formatDate(expires_ms)),
    desktopOnly: true,
  },
  { title: 'Actions', kind: 'actions', cell: (link) => <RevokeButton link={link} /> },
];

interface LinkTableProps {
  filter?: { bucket?: string; creator?: string };
  searchLabel?: string;
  empty: string;
}

export function LinkTable({ filter, ...table }: LinkTableProps) {
  return (
    <PagedTable
      {...table}
      label="Public links"
      query={(page) => adminQuery('/v1/links', { query: { ...page, ...filter } })}
      columns={COLUMNS}
      rowKey={({ position }) => position}
    />
  );
}

export function LinksPage() {
  return (
    <Page title="Public links" description="Links of all users that work without an account.">
      <LinkPolicy />
      <LinkTable searchLabel="Search by space, path or user" empty="There are no public links." />
    </Page>
  );
}
