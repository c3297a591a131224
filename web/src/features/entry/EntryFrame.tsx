import type { ReactNode } from 'react';
import { usePageTitle } from '../../lib/hooks';
import { Logo } from '../../ui';
import './entry.css';

/** The frame of the pages that need no sign-in. Without a description, the title is not shown. */
export function EntryFrame({
  title,
  description,
  children,
}: {
  title: string;
  description?: string;
  children: ReactNode;
}) {
  usePageTitle(title);
  return (
    <main className="entry">
      <Logo size={36} />
      <div className="entry-card stack">
        <div className={description ? undefined : 'visually-hidden'}>
          <h1>{title}</h1>
          <p className="muted">{description}</p>
        </div>
        {children}
      </div>
    </main>
  );
}
