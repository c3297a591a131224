import { Search } from 'lucide-react';
import { Suspense, useEffect, useRef, useState } from 'react';
import { queryClient, type Space } from '../../api';
import { ErrorBoundary } from '../../app/ErrorBoundary';
import { QuickResults } from '../../app/lazy';
import { t } from '../../lib/i18n';
import { navigate, routes, useLocation } from '../../lib/router';

/** The results page follows the text after this pause in typing. */
const TYPING_PAUSE_MS = 400;

/** The results page with another text and the same filters. */
function withText(url: URL, q: string): string {
  return routes.search({ ...Object.fromEntries(url.searchParams), q: q || undefined, preview: undefined });
}

/** `space` is that of the current page. The results page offers to limit the search to it. */
export function SearchBox({ space }: { space?: Space }) {
  const url = useLocation();
  const input = useRef<HTMLInputElement>(null);
  const showsResults = url.pathname === routes.searchPath;
  const searched = showsResults ? (url.searchParams.get('q') ?? '') : '';
  // The typed text lasts until the next navigation. A page that adds its id to the address is no navigation.
  const page = url.href.replace(/&id=\d+$/, '');
  const [draft, setDraft] = useState<{ page: string; text: string }>();
  if (draft && draft.page !== page) setDraft(undefined);
  const [isTyping, setTyping] = useState(false);
  const text = draft?.text ?? searched;

  useEffect(() => {
    if (!showsResults || text === searched) return;
    const timer = setTimeout(() => navigate(withText(url, text), { replace: true }), TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  }, [showsResults, text, searched, url]);

  useEffect(() => {
    const focusOnSlash = (event: KeyboardEvent) => {
      const isBusy =
        event.target instanceof Element && event.target.closest('input, textarea, [role=dialog]');
      if (event.key !== '/' || isBusy) return;
      event.preventDefault();
      input.current?.select();
    };
    window.addEventListener('keydown', focusOnSlash);
    return () => window.removeEventListener('keydown', focusOnSlash);
  }, []);

  const from = space?.kind === 'folder' ? space.id : undefined;
  const params = {
    q: text.trim() || undefined,
    from_space: from,
    from_folder: from && (url.searchParams.get('path') || undefined),
  };
  const showsList = !showsResults && isTyping && params.q !== undefined;

  function submit() {
    if (!showsResults) navigate(routes.search(params));
    else if (text !== searched) navigate(withText(url, text));
    else void queryClient.invalidateQueries({ queryKey: ['search'] }, { cancelRefetch: false });
  }

  return (
    <form
      className="search-box"
      role="search"
      onSubmit={(event) => {
        event.preventDefault();
        submit();
      }}
    >
      <Search size={16} aria-hidden />
      <input
        ref={input}
        className="input"
        type="search"
        autoCapitalize="none"
        autoComplete="off"
        aria-label={t('Search')}
        placeholder={t('Search all files')}
        value={text}
        aria-autocomplete={showsResults ? undefined : 'list'}
        onChange={(event) => {
          setDraft({ page, text: event.target.value });
          setTyping(true);
        }}
        onFocus={() => setTyping(true)}
        onBlur={() => setTyping(false)}
        onKeyDown={(event) => {
          if (event.key === 'ArrowDown') setTyping(true);
          if (event.key !== 'Escape' || !showsList) return;
          // The browser would also clear the text.
          event.preventDefault();
          setTyping(false);
        }}
      />
      {showsList && (
        <ErrorBoundary fallback={null}>
          <Suspense>
            <QuickResults field={input} params={params} />
          </Suspense>
        </ErrorBoundary>
      )}
    </form>
  );
}
