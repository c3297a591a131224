import { ChevronLeft, ChevronRight } from 'lucide-react';
import { useState } from 'react';
import { t } from '../../../lib/i18n';
import { Button } from '../../../ui';

/** The cursors of the pages up to the current one. A new `filter` returns to the first page. */
export function useCursors(filter: string) {
  const [state, setState] = useState({ filter, cursors: [] as string[] });
  const cursors = state.filter === filter ? state.cursors : [];
  return { cursors, cursor: cursors.at(-1), setCursors: (to: string[]) => setState({ filter, cursors: to }) };
}

interface PagerProps {
  paging: ReturnType<typeof useCursors>;
  /** The cursor of the next page, if there is one. */
  next: string | null | undefined;
  isLoading: boolean;
}

export function Pager({ paging: { cursors, setCursors }, next, isLoading }: PagerProps) {
  if (cursors.length === 0 && !next) return null;
  return (
    <div className="row pager">
      <span className="grow muted small">{t('Page {number}', { number: cursors.length + 1 })}</span>
      <Button
        icon={ChevronLeft}
        isDisabled={cursors.length === 0}
        onPress={() => setCursors(cursors.slice(0, -1))}
      >
        {t('Previous')}
      </Button>
      <Button
        icon={ChevronRight}
        isDisabled={!next}
        onPress={() => next && !isLoading && setCursors([...cursors, next])}
      >
        {t('Next')}
      </Button>
    </div>
  );
}
