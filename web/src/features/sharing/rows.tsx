// One share and one link, as the dialog and the page list them.
import { useMutation } from '@tanstack/react-query';
import { Inbox, Link2, Trash2, UserRound, UsersRound, X } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import { groupOf, ownerLabel, type Role, type Schemas, type Space } from '../../api';
import { formatCount, formatDateTime } from '../../lib/format';
import { Badge, ConfirmDialog, IconButton, Name, Select, toast, toastError } from '../../ui';
import { putShare, removeLink, removeShare, ROLES } from './queries';

interface RowProps {
  space: Space;
  /** What is shared, where the list covers several items. */
  children?: ReactNode;
}

export function ShareRow({ space, share, children }: RowProps & { share: Schemas['Share'] }) {
  const { path, user, role } = share;
  const label = ownerLabel(user);
  const Icon = groupOf(user) === undefined ? UserRound : UsersRound;
  const change = useMutation({
    mutationFn: (next: Role) => putShare(space, path, user, next),
    onError: toastError,
  });
  const undo = { label: 'Undo', onAction: () => void putShare(space, path, user, role).catch(toastError) };
  const remove = useMutation({
    mutationFn: () => removeShare(space, path, user),
    onSuccess: () => toast(`Stopped sharing with ${label}.`, { action: undo }),
    onError: toastError,
  });
  return (
    <li className="list-row">
      <Icon className="muted" size={20} aria-hidden />
      <div className="grow">
        <Name>{label}</Name>
        {children}
      </div>
      <Select
        label={`Role of ${label}`}
        hideLabel
        value={change.isPending ? change.variables : role}
        options={ROLES}
        onChange={change.mutate}
      />
      <IconButton
        label={`Remove ${label}`}
        icon={X}
        isPending={remove.isPending}
        onPress={() => remove.mutate()}
      />
    </li>
  );
}

export function LinkRow({ space, link, children }: RowProps & { link: Schemas['Link'] }) {
  const [confirming, setConfirming] = useState(false);
  const [now] = useState(Date.now);
  const { kind, expires_ms, downloads_left } = link;
  const Icon = kind === 'upload' ? Inbox : Link2;
  const expired = expires_ms !== undefined && expires_ms <= now;
  const terms = [
    expires_ms === undefined ? 'No expiry' : `Until ${formatDateTime(expires_ms)}`,
    link.has_password && 'Password',
    downloads_left !== undefined && `${formatCount(downloads_left, kind)} left`,
  ];
  return (
    <li className="list-row">
      <Icon className="muted" size={20} aria-hidden />
      <div className="grow">
        <div className="row">
          {kind === 'upload' ? 'Upload link' : 'Download link'}
          {(expired || downloads_left === 0) && (
            <Badge tone="warning">{expired ? 'Expired' : 'Used up'}</Badge>
          )}
        </div>
        {children}
        <p className="muted small">{terms.filter(Boolean).join(' · ')}</p>
      </div>
      <IconButton label="Remove link" icon={Trash2} onPress={() => setConfirming(true)} />
      {confirming && (
        <ConfirmDialog
          title="Remove this link?"
          confirmLabel="Remove"
          danger
          onClose={() => setConfirming(false)}
          onConfirm={() => removeLink(space, link.id)}
        >
          It stops working at once, for everyone who has it.
        </ConfirmDialog>
      )}
    </li>
  );
}
