import { ChevronRight, Folder, LayoutGrid, List } from 'lucide-react';
import { useEffect, useRef } from 'react';
import { EntryItem } from '../features/files/EntryItem';
import { usePageTitle } from '../lib/hooks';
import { t } from '../lib/i18n';
import { preference, usePreference } from '../lib/preference';
import { EmptyState, IconButton, Name } from '../ui';
import { pageOf, type FolderModel } from './model';
import { follow } from './navigation';
import { DownloadLink, Facts, Frame } from './parts';

/** With "auto", folders of photos are a grid. */
const view = preference('link-view', ['auto', 'list', 'grid']);

export function FolderPage({ model }: { model: FolderModel }) {
  const { link, entries, parents, next_url: nextUrl } = model;
  const chosen = usePreference(view);
  const isTiles = chosen === 'auto' ? model.is_gallery : chosen === 'grid';
  const isEmpty = entries.length === 0 && nextUrl === null;
  const heading = useRef<HTMLHeadingElement>(null);
  usePageTitle(model.name);
  useEffect(() => {
    heading.current?.focus({ preventScroll: true });
  }, [nextUrl]);

  return (
    <Frame>
      {parents.length > 0 && (
        <nav aria-label={t('Breadcrumbs')}>
          <ol className="link-crumbs">
            {parents.map(({ name, url }) => (
              <li key={url}>
                <a href={url} onClick={(event) => follow(event, url)}>
                  <Name>{name}</Name>
                </a>
                <ChevronRight size={14} aria-hidden />
              </li>
            ))}
          </ol>
        </nav>
      )}
      <div className="link-heading">
        <div className="link-title">
          <h1 ref={heading} tabIndex={-1}>
            <Name>{model.name}</Name>
          </h1>
          <Facts link={link} />
        </div>
        {!isEmpty && (
          <div className="row">
            <IconButton
              label={isTiles ? t('Show as list') : t('Show as grid')}
              icon={isTiles ? List : LayoutGrid}
              onPress={() => view.set(isTiles ? 'list' : 'grid')}
            />
            <DownloadLink link={link} href={`${model.url}?zip`} label={t('Download all')} />
          </div>
        )}
      </div>
      {isEmpty && <EmptyState icon={Folder} title={t('This folder is empty')} />}
      {entries.length > 0 && (
        <div role="list" aria-label={t('Files')} className={isTiles ? 'link-tiles' : 'link-rows'}>
          {entries.map((entry) => (
            <EntryItem
              key={entry.url}
              name={entry.name}
              kind={entry.kind}
              href={pageOf(entry)}
              isTile={isTiles}
              bytes={entry.bytes ?? undefined}
              modifiedMs={entry.modified_ms ?? undefined}
              thumbnail={entry.has_thumbnail ? `${entry.url}?thumbnail` : undefined}
              action={
                entry.kind === 'file' && (
                  <DownloadLink
                    link={link}
                    href={entry.url}
                    label={t('Download {name}', { name: entry.name })}
                    isIcon
                  />
                )
              }
              onClick={(event) => {
                if (!(event.target as Element).closest('[data-part="download"]'))
                  follow(event, pageOf(entry));
              }}
            />
          ))}
        </div>
      )}
      {nextUrl !== null && (
        <a
          className="button button-secondary link-more"
          href={nextUrl}
          onClick={(event) => follow(event, nextUrl)}
        >
          {t('More files')}
        </a>
      )}
    </Frame>
  );
}
