import { useMutation, type UseQueryResult } from '@tanstack/react-query';
import { CircleAlert, CircleCheck, CirclePause, CloudOff, RefreshCw } from 'lucide-react';
import type { ReactNode } from 'react';
import { t } from '../lib/i18n';
import { Badge, Button, ErrorState, FileIcon, Name, Skeleton, toastError } from '../ui';
import type { ButtonProps } from '../ui/Button';
import type { Account, Folder } from './api';
import { folderStatus } from './status';

export const STATUS_LOOKS = {
  synced: { label: t('Up to date'), tone: 'accent', icon: CircleCheck },
  syncing: { label: t('Syncing'), tone: 'accent', icon: RefreshCw },
  paused: { label: t('Paused'), tone: 'neutral', icon: CirclePause },
  offline: { label: t('No connection'), tone: 'warning', icon: CloudOff },
  problems: { label: t('Needs attention'), tone: 'warning', icon: CircleAlert },
  stopped: { label: t('Not syncing'), tone: 'danger', icon: CircleAlert },
} as const;

export function accountName({ user, web, server }: Account): string {
  return t('{user} at {server}', { user, server: web?.replace(/^https?:\/\//, '') ?? server });
}

export function folderTitle({ kind, space }: Folder): string {
  return kind === 'mount' ? t('Files on demand: {spaces}', { spaces: space || t('all spaces') }) : space;
}

/** A button that shows a spinner while `run` runs, and a toast if it fails. */
export function Action({ run, ...props }: ButtonProps & { run: () => Promise<unknown> }) {
  const action = useMutation({ mutationFn: run, onError: toastError });
  return <Button {...props} isPending={action.isPending} onPress={() => action.mutate()} />;
}

export function Loaded<T>({
  query,
  children,
}: {
  query: UseQueryResult<T>;
  children: (data: T) => ReactNode;
}) {
  if (query.data !== undefined) return children(query.data);
  return query.error ? <ErrorState error={query.error} onRetry={query.refetch} /> : <Skeleton rows={1} />;
}

export function Section({
  title,
  actions,
  children,
}: {
  title: string;
  actions?: ReactNode;
  children: ReactNode;
}) {
  return (
    <section className="section" aria-label={title}>
      <div className="row wrap">
        <h2 className="grow">{title}</h2>
        {actions}
      </div>
      {children}
    </section>
  );
}

/** Two lines that fill a row. */
export function Caption({ title, children }: { title: string; children: string }) {
  return (
    <div className="grow">
      <Name>{title}</Name>
      <Name className="small muted">{children}</Name>
    </div>
  );
}

/** A folder's name, place and status, with its buttons as children. */
export function FolderRow({ folder, children }: { folder: Folder; children?: ReactNode }) {
  const { label, tone } = STATUS_LOOKS[folderStatus(folder)];
  return (
    <div className="list-row">
      <FileIcon name="" kind="folder" />
      <Caption title={folderTitle(folder)}>{folder.directory}</Caption>
      <Badge tone={tone}>{label}</Badge>
      {children}
    </div>
  );
}
