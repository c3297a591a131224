import { useState } from 'react';
import { Link } from 'react-aria-components';
import type { AdminSchemas } from '../../../api';
import { formatBytes, formatDate, formatWhen } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { joinPath } from '../../../lib/paths';
import { displayName, Name, Page } from '../../../ui';
import { admin, adminQuery, ConfirmChange, DialogButton, PagedTable, Status, type Column } from '../shared';
import { LinkPolicy } from './LinkPolicy';
import { userUrl } from './model';

type PublicLink = AdminSchemas['LinkShown'];

const target = ({ bucket, path }: PublicLink) => joinPath(bucket, path);

function usageOf(link: PublicLink): string {
  const transfers =
    link.kind === 'upload'
      ? t('{count, plural, one {# file} other {# files}} received ({size})', {
          count: link.received_files,
          size: formatBytes(link.received_bytes),
        })
      : t('{count, plural, one {# download} other {# downloads}}', { count: link.downloads });
  return [t('{count, plural, one {# view} other {# views}}', { count: link.views }), transfers].join(' · ');
}

function Use({ link }: { link: PublicLink }) {
  return (
    <>
      <p>{usageOf(link)}</p>
      {link.last_used_ms != null && (
        <p className="muted small">{t('Last used: {time}', { time: formatWhen(link.last_used_ms) })}</p>
      )}
    </>
  );
}

function Target({ link }: { link: PublicLink }) {
  const terms = [
    link.kind === 'upload' ? t('Upload link') : t('Download link'),
    link.has_password ? t('Password') : t('No password'),
    link.downloads_left != null &&
      (link.kind === 'upload'
        ? t('{count, plural, one {# upload} other {# uploads}} left', { count: link.downloads_left })
        : t('{count, plural, one {# download} other {# downloads}} left', { count: link.downloads_left })),
  ];
  return (
    <>
      <Name className="people-path">{target(link)}</Name>
      {link.label && <Name className="people-path small">{link.label}</Name>}
      <p className="muted small">{terms.filter(Boolean).join(' · ')}</p>
      <p className="muted small phone-only">{usageOf(link)}</p>
      <Ended link={link} />
    </>
  );
}

function Ended({ link: { expires_ms, downloads_left, active } }: { link: PublicLink }) {
  const [now] = useState(Date.now);
  if (downloads_left === 0) return <Status tone="neutral">{t('Used up')}</Status>;
  if (expires_ms != null && expires_ms <= now) return <Status tone="neutral">{t('Expired')}</Status>;
  return !active && <Status tone="neutral">{t('Inactive')}</Status>;
}

function RevokeButton({ link }: { link: PublicLink }) {
  const name = displayName(target(link));
  const dialog = (onClose: () => void) => (
    <ConfirmChange
      title={t('Revoke this link?')}
      confirmLabel={t('Revoke')}
      onConfirm={() =>
        admin.DELETE('/v1/links/{bucket}/{id}', { params: { path: { bucket: link.bucket, id: link.id } } })
      }
      done={t('The link is revoked.')}
      onClose={onClose}
    >
      {t(
        'The link to “{name}” stops working at once, for everyone who has it. The files stay. This cannot be undone.',
        { name },
      )}
    </ConfirmChange>
  );
  return (
    <DialogButton aria-label={t('Revoke the link to {name}', { name })} dialog={dialog}>
      {t('Revoke')}
    </DialogButton>
  );
}

const COLUMNS: Column<PublicLink>[] = [
  {
    title: t('File or folder'),
    sort: ({ bucket, path }) => `${bucket}/${path}`,
    cell: (link) => <Target link={link} />,
  },
  {
    title: t('Created by'),
    sort: ({ creator }) => creator,
    cell: ({ creator }) => (
      <Link href={userUrl(creator)}>
        <Name>{creator}</Name>
      </Link>
    ),
    desktopOnly: true,
  },
  { title: t('Usage'), sort: ({ views }) => views, cell: (link) => <Use link={link} />, desktopOnly: true },
  {
    title: t('Created'),
    sort: ({ created_ms }) => created_ms,
    cell: ({ created_ms }) => formatWhen(created_ms),
    desktopOnly: true,
  },
  {
    title: t('Expires'),
    sort: ({ expires_ms }) => expires_ms,
    cell: ({ expires_ms }) => (expires_ms == null ? t('Never') : formatDate(expires_ms)),
    desktopOnly: true,
  },
  { title: t('Actions'), kind: 'actions', cell: (link) => <RevokeButton link={link} /> },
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
      label={t('Public links')}
      query={(page) => adminQuery('/v1/links', { query: { ...page, ...filter } })}
      columns={COLUMNS}
      rowKey={({ position }) => position}
    />
  );
}

export function LinksPage() {
  return (
    <Page title={t('Public links')} description={t('Links of all users that work without an account.')}>
      <LinkPolicy />
      <LinkTable searchLabel={t('Search by space, path or user')} empty={t('There are no public links.')} />
    </Page>
  );
}
