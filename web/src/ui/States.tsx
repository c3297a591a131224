import { CircleAlert, CloudOff, Info, RotateCw, TriangleAlert, type LucideIcon } from 'lucide-react';
import type { ReactNode } from 'react';
import { errorMessage, isApiError } from '../api/client';
import { t } from '../lib/i18n';
import { Button } from './Button';

type Tone = 'neutral' | 'accent' | 'warning' | 'danger';

interface EmptyStateProps {
  icon: LucideIcon;
  title: string;
  tone?: Tone;
  actions?: ReactNode;
  children?: ReactNode;
}

export function EmptyState({ icon: Icon, title, tone = 'accent', actions, children }: EmptyStateProps) {
  return (
    <div className="state" role={tone === 'danger' ? 'alert' : undefined}>
      <div className={`state-icon tone-${tone}`}>
        <Icon size={26} aria-hidden />
      </div>
      <h2>{title}</h2>
      {children && <p className="muted">{children}</p>}
      {actions && <div className="row wrap">{actions}</div>}
    </div>
  );
}

interface ErrorStateProps {
  error: unknown;
  title?: string;
  onRetry?: () => unknown;
  actions?: ReactNode;
}

/** Takes the place of content that failed to load. */
export function ErrorState({
  error,
  title = t('This could not be loaded'),
  onRetry,
  actions,
}: ErrorStateProps) {
  const offline = isApiError(error, 'offline');
  return (
    <EmptyState
      icon={offline ? CloudOff : CircleAlert}
      tone="danger"
      title={offline ? t('No connection') : title}
      actions={
        <>
          {onRetry && (
            <Button icon={RotateCw} onPress={() => void onRetry()}>
              {t('Try again')}
            </Button>
          )}
          {actions}
        </>
      }
    >
      {errorMessage(error)}
    </EmptyState>
  );
}

export function Skeleton({ rows = 5 }: { rows?: number }) {
  return (
    <div className="skeleton" role="status" aria-label={t('Loading')}>
      {Array.from({ length: rows }, (_, index) => (
        <div key={index} className="skeleton-row" />
      ))}
    </div>
  );
}

const NOTICE_ICONS = { neutral: Info, accent: Info, warning: TriangleAlert, danger: CircleAlert };

export function Notice({ tone = 'neutral', children }: { tone?: Tone; children: ReactNode }) {
  const Icon = NOTICE_ICONS[tone];
  return (
    <div className={`notice tone-${tone}`} role={tone === 'danger' ? 'alert' : undefined}>
      <Icon size={16} aria-hidden />
      <div className="grow">{children}</div>
    </div>
  );
}

/** The error of a form, or nothing. */
export function ErrorNotice({ error }: { error: unknown }) {
  return error ? <Notice tone="danger">{errorMessage(error)}</Notice> : null;
}

export function Badge({ tone = 'neutral', children }: { tone?: Tone; children: ReactNode }) {
  return <span className={`badge tone-${tone}`}>{children}</span>;
}
