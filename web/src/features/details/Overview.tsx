import { useQuery } from '@tanstack/react-query';
import { Link2, Share2 } from 'lucide-react';
import { useState } from 'react';
import { api, hasThumbnail, spaceName, thumbnailUrl, unwrap, type Entry, type Schemas, type Space } from '../../api';
import { formatBytes, formatDateTime } from '../../lib/format';
import { t } from '../../lib/i18n';
import { baseName, joinPath, parentPath } from '../../lib/paths';
import { Badge, Button, displayName, ErrorState, FileIcon, Name, Skeleton } from '../../ui';
import { Thumbnail } from '../files/Thumbnail';
import { copyAddress } from '../sharing/copy';
import { ShareDialog } from '../sharing/ShareDialog';
import { loginOf, PersonIcon, personLabel } from '../sharing/Suggestions';

const ROLE_NAMES: Record<string, string> = { owner: t('Owner'), editor: t('Editor'), viewer: t('Viewer') };

export function Overview({ space, path, entry }: { space: Space; path: string; entry: Entry }) {
  const [isSharing, setSharing] = useState(false);
  const { kind, bytes, files, folders, modified_ms, lock } = entry;
  const facts: [string, string | false][] = [
    [t('Location'), path !== '' && displayName(joinPath(spaceName(space), parentPath(path)))],
    [t('Size'), (kind === 'file' || files !== undefined) && formatBytes(bytes)],
    [
      t('Contents'),
      files !== undefined &&
        t(
          '{files, plural, one {# file} other {# files}}, {folders, plural, one {# folder} other {# folders}}',
          {
            files,
            folders: folders ?? 0,
          },
        ),
    ],
    [t('Modified'), modified_ms !== undefined && formatDateTime(modified_ms)],
    [t('Locked by'), lock !== undefined && lock.user],
  ];
  const picture = kind === 'file' && hasThumbnail(entry.name) && thumbnailUrl(space, path, entry.version, 1600);
  return (
    <>
      {picture && (
        <div className="details-picture" aria-hidden>
          <Thumbnail key={picture} name={entry.name} url={picture} fallback={<FileIcon name={entry.name} size={56} />} />
        </div>
      )}
      <div className="row wrap">
        {space.role === 'owner' && (
          <Button icon={Share2} onPress={() => setSharing(true)}>
            {t('Manage access')}
          </Button>
        )}
        <Button icon={Link2} onPress={() => void copyAddress(entry, space)}>
          {t('Copy link')}
        </Button>
      </div>
      <dl className="details-facts">
        {facts.map(
          ([term, value]) =>
            value && (
              <div key={term}>
                <dt className="muted">{term}</dt>
                <dd>{value}</dd>
              </div>
            ),
        )}
      </dl>
      <section>
        <h3>{t('Who has access')}</h3>
        <Access space={space} path={path} />
      </section>
      {isSharing && <ShareDialog space={space} path={path} kind={kind} onClose={() => setSharing(false)} />}
    </>
  );
}

function describeReason({ reason, folder }: Schemas['AccessGrant'], space: Space): string {
  switch (reason) {
    case 'owner':
      return t('Owns the space');
    case 'team':
      return t('Members of the team space');
    case 'share':
      return t('Shared directly');
    case 'folder_share':
      return folder === undefined
        ? t('Through a folder above')
        : t('Has access to all of “{name}”', { name: displayName(baseName(folder) || spaceName(space)) });
  }
}

function Access({ space, path }: { space: Space; path: string }) {
  const { data, error, refetch } = useQuery({
    queryKey: ['access', space.id, path],
    queryFn: () => unwrap(api.GET('/api/v1/files/access', { params: { query: { space: space.id, path } } })),
  });
  if (!data) return error ? <ErrorState error={error} onRetry={refetch} /> : <Skeleton rows={2} />;
  const { grants, links = 0, links_above = 0 } = data;
  return (
    <>
      <ul className="list" aria-label={t('Who has access')}>
        {grants.map((grant, index) => (
          <li key={index} className="list-row">
            <PersonIcon user={grant.who.user} />
            <div className="grow">
              <div className="row">
                <Name>{personLabel(grant.who)}</Name>
                {grant.includes_you && <Badge>{t('You')}</Badge>}
                {grant.suspended && <Badge tone="warning">{t('Suspended')}</Badge>}
              </div>
              <p className="muted small">
                {[loginOf(grant.who), describeReason(grant, space)].filter(Boolean).join(' · ')}
              </p>
            </div>
            <span className="muted small details-role">{ROLE_NAMES[grant.role] ?? grant.role}</span>
          </li>
        ))}
        {links + links_above > 0 && (
          <li className="list-row">
            <Link2 className="muted" size={20} aria-hidden />
            <div className="grow">
              {t('Anyone with a link')}
              {links > 0 && (
                <p className="muted small">
                  {t('{count, plural, one {# link} other {# links}} to this item', { count: links })}
                </p>
              )}
              {links_above > 0 && (
                <p className="muted small">
                  {t('{count, plural, one {# link to a folder} other {# links to folders}} above', {
                    count: links_above,
                  })}
                </p>
              )}
            </div>
          </li>
        )}
      </ul>
      {data.has_more && (
        <p className="muted small">{t('More people have access than this list can show.')}</p>
      )}
      {data.has_other_rules && (
        <p className="muted small">{t('A bucket policy or an ACL may give or deny further access.')}</p>
      )}
    </>
  );
}
