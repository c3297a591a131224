import { Search } from 'lucide-react';
import { useEffect, useRef, useState } from 'react';
import { queryClient, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { navigate, routes, useLocation } from '../../lib/router';

/** The results page follows the text after this pause in typing. Other pages wait for Enter. */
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

  function submit() {
    if (!showsResults) {
      const from = space?.kind === 'folder' ? space.id : undefined;
      const folder = from && (url.searchParams.get('path') || undefined);
      navigate(routes.search({ q: text.trim() || undefined, from_space: from, from_folder: folder }));
    } else if (text !== searched) navigate(withText(url, text));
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
        aria-label={t('Search')}
        placeholder={t('Search all files')}
        value={text}
        onChange={(event) => setDraft({ page, text: event.target.value })}
      />
    </form>
  );
}
