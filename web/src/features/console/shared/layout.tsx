import type { UseQueryResult } from '@tanstack/react-query';
import { ArrowLeft } from 'lucide-react';
import { useId, type ReactNode } from 'react';
import { ErrorState, LinkButton, Skeleton } from '../../../ui';

interface SectionProps {
  title: string;
  description?: ReactNode;
  actions?: ReactNode;
  children?: ReactNode;
}

/** A card with a heading. */
export function Section({ title, description, actions, children }: SectionProps) {
  const id = useId();
  return (
    <section className="card stack" aria-labelledby={id}>
      <div className="section-header">
        <div className="section-title">
          <h2 id={id}>{title}</h2>
          {description && <p className="muted small">{description}</p>}
        </div>
        {actions && <div className="row wrap">{actions}</div>}
      </div>
      {children}
    </section>
  );
}

/** Labels with their values. A fact without a value is left out. */
export function Facts({ facts }: { facts: readonly (readonly [label: string, value: ReactNode])[] }) {
  const shown = facts.filter(([, value]) => value !== undefined && value !== null && value !== false);
  return (
    <dl className="facts">
      {shown.map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

interface LoadedProps<T> {
  query: UseQueryResult<T>;
  rows?: number;
  children: (data: T) => ReactNode;
}

/** The query's data, or else its error or a placeholder. */
export function Loaded<T>({ query, rows = 3, children }: LoadedProps<T>) {
  if (query.data !== undefined) return children(query.data);
  if (query.error) return <ErrorState error={query.error} onRetry={query.refetch} />;
  return <Skeleton rows={rows} />;
}

export function BackLink({ href, children }: { href: string; children: string }) {
  return (
    <LinkButton variant="ghost" icon={ArrowLeft} href={href}>
      {children}
    </LinkButton>
  );
}
