import { useQuery } from '@tanstack/react-query';
import { Link2, Share2 } from 'lucide-react';
import { useState } from 'react';
import { hasThumbnail, spaceName, thumbnailUrl, type Entry, type Space } from '../../api';
import { formatBytes, formatDateTime } from '../../lib/format';
import { t } from '../../lib/i18n';
import { joinPath, parentPath } from '../../lib/paths';
import { Button, displayName, ErrorState, FileIcon, Skeleton } from '../../ui';
import { isReadOnly } from '../files/restricted';
import { Thumbnail } from '../files/Thumbnail';
import { AccessNotes, GrantRow, LinkedRow } from '../sharing/access';
import { copyAddress } from '../sharing/copy';
import { accessQuery } from '../sharing/queries';
import { useMayShare } from '../sharing/rule';
import { ShareDialog } from '../sharing/ShareDialog';

export function Overview({ space, path, entry }: { space: Space; path: string; entry: Entry }) {
  const [isSharing, setSharing] = useState(false);
  const { kind, bytes, folders, modified_ms, lock } = entry;
  const files = entry.restricted === 'closed' ? undefined : entry.files;
  const mayShare = useMayShare(space) && !isReadOnly(entry) && (space.role === 'owner' || path !== '');
  const sender = useQuery(accessQuery(space, path)).data?.sender;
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
    [
      t('Sent by'),
      sender !== undefined &&
        (sender
          ? t('“{name}” (unverified name), through an upload link', { name: displayName(sender) })
          : t('A visitor, through an upload link')),
    ],
  ];
  const picture =
    kind === 'file' && hasThumbnail(entry.name) && thumbnailUrl(space, path, entry.version, 1600);
  return (
    <>
      {picture && (
        <div className="details-picture" aria-hidden>
          <Thumbnail
            key={picture}
            name={entry.name}
            url={picture}
            fallback={<FileIcon name={entry.name} size={56} />}
          />
        </div>
      )}
      <div className="row wrap">
        {mayShare && (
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

function Access({ space, path }: { space: Space; path: string }) {
  const { data, error, refetch } = useQuery(accessQuery(space, path));
  if (!data) return error ? <ErrorState error={error} onRetry={refetch} /> : <Skeleton rows={2} />;
  return (
    <>
      <ul className="list" aria-label={t('Who has access')}>
        {data.grants.map((grant, index) => (
          <GrantRow key={index} space={space} grant={grant} />
        ))}
        <LinkedRow space={space} access={data} />
      </ul>
      <AccessNotes access={data} />
    </>
  );
}
