import { Search } from 'lucide-react';
import { useEffect, useRef, useState } from 'react';
import { spaceName, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { navigate, routes, useLocation } from '../../lib/router';
import { displayName } from '../../ui';

export function SearchBox({ space }: { space: Space }) {
  const url = useLocation();
  const input = useRef<HTMLInputElement>(null);
  // What was typed lasts until the next navigation.
  const [draft, setDraft] = useState<{ url: URL; text: string }>();
  const text = draft?.url === url ? draft.text : (url.searchParams.get('q') ?? '');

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

  return (
    <form
      className="search-box"
      role="search"
      onSubmit={(event) => {
        event.preventDefault();
        if (text.trim()) navigate(routes.search(space, text.trim()));
      }}
    >
      <Search size={16} aria-hidden />
      <input
        ref={input}
        className="input"
        type="search"
        aria-label={t('Search')}
        placeholder={t('Search in {space}', { space: displayName(spaceName(space)) })}
        value={text}
        onChange={(event) => setDraft({ url, text: event.target.value })}
      />
    </form>
  );
}
