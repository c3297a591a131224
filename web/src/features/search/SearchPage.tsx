import { useQuery } from '@tanstack/react-query';
import { Search, SearchX } from 'lucide-react';
import { Fragment } from 'react';
import { ApiError, errorMessage, spacesQuery, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { navigate, routes, useLocation } from '../../lib/router';
import { Button, displayName, EmptyState, ErrorNotice, ErrorState, Notice, Page, Skeleton } from '../../ui';
import { Filters } from './Filters';
import { readParams, toRequest, type SearchRequest } from './params';
import { usePosition, useSavedPosition } from './position';
import { ResultPreview } from './ResultPreview';
import { ResultRow } from './ResultRow';
import { spaceOf, useResults } from './results';
import { openTarget, useActions, type Actions } from './useActions';
import './search.css';

const SYNTAX = [
  [t('"annual report"'), t('These words in this order')],
  [t('budget -draft'), t('Without a word')],
  [t('offer OR quote'), t('Either word')],
  ['*.pdf', t('Names that match a pattern')],
  ['type:image size:>10MB', t('By type and size')],
  ['after:2026-03 by:me', t('By date and person')],
] as const;

function SyntaxHelp() {
  return (
    <dl className="search-help small">
      {SYNTAX.map(([example, meaning]) => (
        <Fragment key={example}>
          <dt>
            <code>{example}</code>
          </dt>
          <dd className="muted">{meaning}</dd>
        </Fragment>
      ))}
    </dl>
  );
}

interface ResultsProps {
  request: SearchRequest;
  previewId: string | undefined;
  spaces: Space[] | undefined;
  actions: Actions;
}

function Results({ request, previewId, spaces, actions }: ResultsProps) {
  const saved = useSavedPosition(request);
  const { results, files, error, refetch, isSearching, isIncomplete, hasMore, showMore } = useResults(
    request,
    previewId,
    { atLeast: saved.count },
  );
  const count = results.length;
  const status = usePosition(saved, count, isSearching);
  if (error && count === 0) {
    return error instanceof ApiError && error.status === 400 ? (
      <>
        <ErrorNotice error={error} />
        <SyntaxHelp />
      </>
    ) : (
      <ErrorState title={t('The search failed')} error={error} onRetry={refetch} />
    );
  }

  const found = hasMore
    ? t('{count, plural, one {# result} other {# results}} so far', { count })
    : t('{count, plural, one {# result} other {# results}}', { count });
  return (
    <>
      <p ref={status} className="small muted" role="status">
        {isSearching ? t('Searching…') : found}
      </p>
      {isIncomplete && (
        <Notice>{t('Some files may be missing, because the search index is not up to date yet.')}</Notice>
      )}
      {results[0]?.is_near && <Notice>{t('Nothing matches exactly. These are near matches.')}</Notice>}
      {count > 0 && (
        <ul className="list" aria-label={t('Search results')}>
          {results.map((result) => {
            const { path, entry } = result;
            const space = spaceOf(result, spaces);
            // A shared folder itself has no parent that the user could change.
            const target = space && path !== '' ? { space, path, entry } : undefined;
            return (
              <ResultRow
                key={entry.id}
                result={result}
                space={space}
                onOpen={() =>
                  target ? openTarget(target) : navigate(routes.entry({ id: result.space }, path, entry))
                }
                onMenu={target && ((menu) => actions.openMenu({ target, request: menu }))}
              />
            );
          })}
        </ul>
      )}
      {isSearching && count === 0 && <Skeleton rows={3} />}
      {error && (
        <div className="row">
          <Notice tone="warning">
            {t('This list may be incomplete or out of date.')} {errorMessage(error)}
          </Notice>
          <Button onPress={() => void refetch()}>{t('Try again')}</Button>
        </div>
      )}
      {!error && hasMore && count > 0 && (
        <Button isPending={isSearching} onPress={showMore}>
          {t('Show more')}
        </Button>
      )}
      {!isSearching && count === 0 && (
        <>
          <EmptyState icon={SearchX} title={t('No matches')}>
            {t('Try other words or fewer filters.')}
          </EmptyState>
          <SyntaxHelp />
        </>
      )}
      {previewId !== undefined && spaces && (
        <ResultPreview
          id={previewId}
          query={request.q ?? ''}
          files={files}
          spaces={spaces}
          isSearching={isSearching}
          onCommand={actions.run}
        />
      )}
    </>
  );
}

export function SearchPage() {
  const params = readParams(useLocation());
  const request = toRequest(params);
  const spaces = useQuery(spacesQuery).data;
  const actions = useActions();
  const title = request?.q
    ? t('Results for “{query}”', { query: displayName(request.q) })
    : t('Search files');
  return (
    <div className="search-page">
      <Page title={title}>
        <Filters params={params} />
        {request ? (
          <Results
            key={JSON.stringify(request)}
            request={request}
            previewId={params.preview}
            spaces={spaces}
            actions={actions}
          />
        ) : (
          <>
            <EmptyState icon={Search} title={t('Search names and contents')}>
              {t('Type in the search box, or choose a filter.')}
            </EmptyState>
            <SyntaxHelp />
          </>
        )}
      </Page>
      {params.preview === undefined && actions.panel}
      {actions.overlays}
    </div>
  );
}
