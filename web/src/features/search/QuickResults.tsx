// The first results, under the search box. The focus stays in the box.
import { useQuery } from '@tanstack/react-query';
import { Search } from 'lucide-react';
import { useEffect, useEffectEvent, useId, useState, type RefObject } from 'react';
import { errorMessage, spacesQuery } from '../../api';
import { useDebounced } from '../../lib/hooks';
import { t } from '../../lib/i18n';
import { navigate, routes } from '../../lib/router';
import { FileIcon, Name } from '../../ui';
import { toRequest, type SearchParams } from './params';
import { locationOf, Passage } from './parts';
import { spaceOf, useResults, type Result } from './results';
import './search.css';

const RESULTS_MAX = 6;

interface Props {
  field: RefObject<HTMLInputElement | null>;
  /** The results page for the typed text. */
  params: SearchParams;
}

export function QuickResults({ field, params }: Props) {
  const id = useId();
  const q = useDebounced(params.q, undefined, '');
  const spaces = useQuery(spacesQuery).data;
  const {
    results: all,
    error,
    isSearching,
    isIncomplete,
  } = useResults(toRequest({ q }), undefined, { step: RESULTS_MAX });
  const results = all.slice(0, RESULTS_MAX);
  // The choice follows a result when the list changes, and ends when the text does.
  const keys = [...results.map(({ entry }) => entry.id), 'all'];
  const [choice, setChoice] = useState<{ q?: string; key?: string }>({});
  const active = choice.q === params.q ? keys.indexOf(choice.key ?? '') : -1;

  /** A file opens on the results page, which marks its match and has the other results behind it. */
  function open(result: Result | undefined) {
    if (!result) navigate(routes.search(params));
    else if (result.entry.kind === 'file' && result.path !== '')
      navigate(routes.search({ ...params, q, preview: result.entry.id }));
    else navigate(routes.entry({ id: result.space }, result.path, result.entry));
    field.current?.blur();
  }

  const onKeyDown = useEffectEvent((event: KeyboardEvent) => {
    if (event.isComposing) return;
    if (event.key === 'ArrowDown') setChoice({ q: params.q, key: keys[active + 1] });
    else if (event.key === 'ArrowUp')
      setChoice({ q: params.q, key: keys[(active < 0 ? keys.length : active) - 1] });
    else if (event.key === 'Enter' && active >= 0) open(results[active]);
    else return;
    event.preventDefault();
  });
  useEffect(() => {
    const input = field.current;
    const listener = (event: KeyboardEvent) => onKeyDown(event);
    input?.addEventListener('keydown', listener);
    input?.setAttribute('aria-controls', id);
    if (active >= 0) input?.setAttribute('aria-activedescendant', `${id}-${active}`);
    document.getElementById(`${id}-${active}`)?.scrollIntoView({ block: 'nearest' });
    return () => {
      input?.removeEventListener('keydown', listener);
      input?.removeAttribute('aria-controls');
      input?.removeAttribute('aria-activedescendant');
    };
  }, [field, id, active]);

  function status() {
    if (error) return errorMessage(error);
    if (isSearching || q !== params.q) return t('Searching…');
    if (results.length > 0)
      return t('{count, plural, one {# suggestion} other {# suggestions}}', { count: results.length });
    return isIncomplete
      ? t('Some files may be missing, because the search index is not up to date yet.')
      : t('No matches');
  }
  const option = (index: number) => ({
    id: `${id}-${index}`,
    role: 'option',
    className: 'menu-item',
    'aria-selected': index === active,
    onClick: () => open(results[index]),
  });
  return (
    <div className="popover menu search-quick" onMouseDown={(event) => event.preventDefault()}>
      <p role="status" className={results.length > 0 ? 'visually-hidden' : 'menu-heading'}>
        {status()}
      </p>
      <ul id={id} role="listbox" aria-label={t('Suggestions')}>
        {results.map((result, index) => (
          <li key={result.entry.id} {...option(index)}>
            <FileIcon name={result.entry.name} kind={result.entry.kind} />
            <div className="grow">
              <div className="row">
                <Name>{result.entry.name}</Name>
                <Name className="grow muted small">{locationOf(result, spaceOf(result, spaces))}</Name>
                {result.is_near && <span className="badge">{t('Near match')}</span>}
              </div>
              <Passage parts={result.passage} isShort />
            </div>
          </li>
        ))}
        <li {...option(results.length)}>
          <Search size={24} aria-hidden />
          {t('Show all results')}
        </li>
      </ul>
    </div>
  );
}
