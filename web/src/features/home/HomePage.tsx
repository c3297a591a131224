import { useMutation, useQuery, type UseQueryResult } from '@tanstack/react-query';
import { Clock, FolderInput, Star, StarOff, type LucideIcon } from 'lucide-react';
import { useId, useState, type ReactNode } from 'react';
import { api, errorMessage, unwrap } from '../../api';
import { t } from '../../lib/i18n';
import { routes } from '../../lib/router';
import { Button, ConfirmDialog, displayName, IconButton, LinkButton, Page, Skeleton } from '../../ui';
import { ItemLink, type HomeItem } from './ItemLink';
import {
  favouritesChanged,
  favouritesQuery,
  recentFilesQuery,
  recentSharesQuery,
  setFavourite,
} from './queries';
import './home.css';

/** Fills whole rows of two, three or six tiles. */
const TILES_AT_FIRST = 6;

/** Leaves the next section in sight. */
const ROWS_AT_FIRST = 6;

export function HomePage() {
  const recent = useQuery(recentFilesQuery);
  const favourites = useQuery(favouritesQuery);
  const shares = useQuery(recentSharesQuery);
  const unavailable = favourites.data?.unavailable ?? [];
  return (
    <Page title={t('Home')} actions={<LinkButton href={routes.home}>{t('Go to your files')}</LinkButton>}>
      <Section
        title={t('Recent files')}
        icon={Clock}
        empty={t('Files that you open or change appear here.')}
        query={recent}
        items={recent.data}
        isTiles
      />
      <div className="home-columns">
        <Section
          title={t('Favourites')}
          icon={Star}
          empty={t('Add a file or folder to your favourites from its menu, and find it here.')}
          query={favourites}
          items={favourites.data?.items}
          action={(item) => <RemoveFavourite item={item} />}
        >
          {unavailable.length > 0 && <Unavailable ids={unavailable} />}
        </Section>
        <Section
          title={t('Recently shared with you')}
          icon={FolderInput}
          empty={t('Files and folders that other people share with you appear here.')}
          query={shares}
          items={shares.data}
        />
      </div>
    </Page>
  );
}

interface SectionProps {
  title: string;
  icon: LucideIcon;
  empty: string;
  query: Pick<UseQueryResult, 'error' | 'refetch'>;
  items: HomeItem[] | undefined;
  isTiles?: boolean;
  action?: (item: HomeItem) => ReactNode;
  children?: ReactNode;
}

/** Each section loads and fails on its own. */
function Section({
  title,
  icon: Icon,
  empty,
  query,
  items,
  isTiles = false,
  action,
  children,
}: SectionProps) {
  const id = useId();
  const [showsAll, setShowsAll] = useState(false);
  const limit = isTiles ? TILES_AT_FIRST : ROWS_AT_FIRST;
  return (
    <section className="home-section" aria-labelledby={id}>
      <div className="home-heading">
        <h2 id={id}>{title}</h2>
        {items && items.length > limit && (
          <Button variant="ghost" aria-describedby={id} onPress={() => setShowsAll(!showsAll)}>
            {showsAll ? t('Show fewer') : t('Show all')}
          </Button>
        )}
      </div>
      {!items && !query.error && <Skeleton rows={2} />}
      {!items && query.error && (
        <div className="home-note" role="alert">
          <p className="grow">{errorMessage(query.error)}</p>
          <Button onPress={() => void query.refetch()}>{t('Try again')}</Button>
        </div>
      )}
      {items?.length === 0 && (
        <div className="home-note">
          <Icon size={22} aria-hidden />
          <p className="grow">{empty}</p>
        </div>
      )}
      {!!items?.length && (
        <ul className={isTiles ? 'home-tiles' : 'list'}>
          {(showsAll ? items : items.slice(0, limit)).map((item) => (
            <li key={`${item.space}/${item.path}`} className="row">
              <ItemLink item={item} isTile={isTiles} />
              {action?.(item)}
            </li>
          ))}
        </ul>
      )}
      {children}
    </section>
  );
}

function RemoveFavourite({ item: { entry } }: { item: HomeItem }) {
  const remove = useMutation({ mutationFn: () => setFavourite(entry, false) });
  return (
    <IconButton
      label={t('Remove {name} from favourites', { name: displayName(entry.name) })}
      icon={StarOff}
      isPending={remove.isPending}
      onPress={() => remove.mutate()}
    />
  );
}

/** These favourites count towards the limit, but come back if their file is restored or shared again. */
function Unavailable({ ids }: { ids: string[] }) {
  const [isConfirming, setIsConfirming] = useState(false);
  async function remove() {
    try {
      for (const id of ids) await unwrap(api.DELETE('/api/v1/favourites', { params: { query: { id } } }));
    } finally {
      await favouritesChanged();
    }
  }
  return (
    <div className="row">
      <p className="grow small muted">
        {t(
          '{count, plural, one {# favourite is} other {# favourites are}} deleted or no longer shared with you.',
          { count: ids.length },
        )}
      </p>
      <Button variant="ghost" onPress={() => setIsConfirming(true)}>
        {t('Remove')}
      </Button>
      {isConfirming && (
        <ConfirmDialog
          title={t('Remove unavailable favourites?')}
          confirmLabel={t('Remove')}
          onConfirm={remove}
          onClose={() => setIsConfirming(false)}
        >
          {t('They will not return to your favourites if they are restored or shared again.')}
        </ConfirmDialog>
      )}
    </div>
  );
}
