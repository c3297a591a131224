import { useQuery } from '@tanstack/react-query';
import { Share2 } from 'lucide-react';
import { spaceName, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { joinPath } from '../../lib/paths';
import { EmptyState, ErrorState, Name, Page, Skeleton } from '../../ui';
import { LinkRow } from './LinkRow';
import { linksQuery, sharesQuery } from './queries';
import { ShareRow } from './ShareRow';
import { SpaceLinkRules } from './SpaceLinkRules';

export function SharedByMePage({ space }: { space: Space }) {
  return (
    <Page
      title={t('Shared by me')}
      description={t('People, groups and links with access to {name}.', { name: spaceName(space) })}
    >
      {space.role === 'owner' && <SpaceLinkRules space={space} />}
      <Lists space={space} />
    </Page>
  );
}

function Lists({ space }: { space: Space }) {
  const shares = useQuery(sharesQuery(space));
  const links = useQuery(linksQuery(space));
  const error = shares.error ?? links.error;
  if (error)
    return <ErrorState error={error} onRetry={() => Promise.all([shares.refetch(), links.refetch()])} />;
  if (!shares.data || !links.data) return <Skeleton />;
  if (shares.data.length + links.data.length === 0) {
    return (
      <EmptyState icon={Share2} title={t('Nothing is shared')}>
        {t(
          'Choose Share in the menu of a file or folder to invite a person or a group, or to create a link.',
        )}
      </EmptyState>
    );
  }
  const place = (path: string) => <Name className="muted small">{joinPath(spaceName(space), path)}</Name>;
  return (
    <>
      {shares.data.length > 0 && (
        <section>
          <h2>{t('People and groups')}</h2>
          <ul className="list">
            {shares.data.map((share) => (
              <ShareRow key={`${share.user}/${share.path}`} space={space} share={share}>
                {place(share.path)}
              </ShareRow>
            ))}
          </ul>
        </section>
      )}
      {links.data.length > 0 && (
        <section>
          <h2>{t('Links')}</h2>
          <ul className="list">
            {links.data.map((link) => (
              <LinkRow key={link.id} space={space} link={link}>
                {place(link.path)}
              </LinkRow>
            ))}
          </ul>
        </section>
      )}
    </>
  );
}
