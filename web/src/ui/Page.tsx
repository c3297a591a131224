import type { ReactNode } from 'react';
import { usePageTitle } from '../lib/hooks';

interface PageProps {
  title: string;
  description?: ReactNode;
  actions?: ReactNode;
  children: ReactNode;
}

/** A scrolling page inside the shell. It also sets the document's title. */
export function Page({ title, description, actions, children }: PageProps) {
  usePageTitle(title);
  return (
    <div className="page" tabIndex={0}>
      <div className="page-header">
        <div>
          <h1>{title}</h1>
          {description && <p className="muted">{description}</p>}
        </div>
        {actions && <div className="row wrap">{actions}</div>}
      </div>
      <div className="stack">{children}</div>
    </div>
  );
}
