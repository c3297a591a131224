// The pieces that the sections of the account page share.
import type { UseQueryResult } from '@tanstack/react-query';
import type { LucideIcon } from 'lucide-react';
import { useId, useState, type ReactNode } from 'react';
import { formatDateTime } from '../../lib/format';
import { t } from '../../lib/i18n';
import { Button, ConfirmDialog, Dialog, displayName, ErrorState, Name, Skeleton } from '../../ui';
import './account.css';

interface SectionProps {
  title: string;
  description: string;
  action?: ReactNode;
  children?: ReactNode;
}

export function Section({ title, description, action, children }: SectionProps) {
  const id = useId();
  return (
    <section className="card account-section" aria-labelledby={id}>
      <div className="account-heading">
        <div>
          <h2 id={id}>{title}</h2>
          <p className="muted">{description}</p>
        </div>
        {action}
      </div>
      {children}
    </section>
  );
}

interface RowsProps<T> {
  query: UseQueryResult<T[]>;
  empty: string;
  children: (item: T) => ReactNode;
}

export function Rows<T>({ query, empty, children }: RowsProps<T>) {
  if (query.error) return <ErrorState error={query.error} onRetry={query.refetch} />;
  if (!query.data) return <Skeleton rows={1} />;
  if (query.data.length === 0) return <p className="muted small">{empty}</p>;
  return <ul className="list">{query.data.map(children)}</ul>;
}

interface RevocableRowProps {
  icon: LucideIcon;
  name: string;
  createdMs: number;
  detail?: string;
  badge?: ReactNode;
  consequence: string;
  /** Without it the row has no button. */
  onRevoke?: () => Promise<unknown>;
}

export function RevocableRow({
  icon: Icon,
  name,
  createdMs,
  detail,
  badge,
  consequence,
  onRevoke,
}: RevocableRowProps) {
  const [confirming, setConfirming] = useState(false);
  return (
    <li className="list-row">
      <Icon className="muted" size={20} aria-hidden />
      <div className="grow">
        <Name>{name}</Name>
        {detail && <Name className="muted small">{detail}</Name>}
        <p className="muted small">{formatDateTime(createdMs)}</p>
      </div>
      {badge}
      {onRevoke && (
        <Button
          aria-label={t('Revoke {name}', { name: displayName(name) })}
          onPress={() => setConfirming(true)}
        >
          {t('Revoke')}
        </Button>
      )}
      {onRevoke && confirming && (
        <ConfirmDialog
          title={t('Revoke “{name}”?', { name: displayName(name) })}
          confirmLabel={t('Revoke')}
          danger
          onClose={() => setConfirming(false)}
          onConfirm={onRevoke}
        >
          {consequence}
        </ConfirmDialog>
      )}
    </li>
  );
}

/** Shows a secret that the server hands out only once. */
export function SecretDialog({
  title,
  onClose,
  children,
}: {
  title: string;
  onClose: () => void;
  children: ReactNode;
}) {
  return (
    <Dialog
      title={title}
      onClose={onClose}
      wide
      footer={
        <Button variant="primary" onPress={onClose}>
          {t('Done')}
        </Button>
      }
    >
      {children}
    </Dialog>
  );
}
