// One share and one link, as the dialog and the page list them.
import { useMutation } from '@tanstack/react-query';
import { Inbox, Link2, Trash2, UserRound, UsersRound, X } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import { groupOf, ownerLabel, useUser, type Role, type Schemas, type Space } from '../../api';
import { formatCount, formatDateTime } from '../../lib/format';
import { Badge, Button, ConfirmDialog, IconButton, Name, Select, toast, toastError } from '../../ui';
import { adoptShare, putShare, removeLink, removeShare, ROLES } from './queries';

interface RowProps {
  space: Space;
  /** What is shared, where the list covers several items. */
  children?: ReactNode;
}

export function ShareRow({ space, share, children }: RowProps & { share: Schemas['Share'] }) {
  const { path, user, role, issuer, suspended, in_trash } = share;
  const me = useUser()?.name;
  const label = ownerLabel(user);
  const Icon = groupOf(user) === undefined ? UserRound : UsersRound;
  const change = useMutation({
    mutationFn: (next: Role) => putShare(space, path, user, next),
    onError: toastError,
  });
  const undo = { label: 'Undo', onAction: () => void putShare(space, path, user, role).catch(toastError) };
  const remove = useMutation({
    mutationFn: () => removeShare(space, path, user),
    onSuccess: () => toast(`Stopped sharing with ${label}.`, { action: suspended ? undefined : undo }),
    onError: toastError,
  });
  const adopt = useMutation({
    mutationFn: () => adoptShare(space, path, user),
    onSuccess: () => toast(`The share with ${label} works again, in your name.`),
    onError: toastError,
  });
  return (
    <li className="list-row">
      <Icon className="muted" size={20} aria-hidden />
      <div className="grow">
        <div className="row wrap">
          <Name>{label}</Name>
          {suspended && <Badge tone="warning">{in_trash ? 'In trash' : 'Suspended'}</Badge>}
        </div>
        {children}
        {in_trash ? (
          <p className="muted small">It works again if the folder is restored.</p>
        ) : suspended ? (
          <p className="muted small">
            Shared by {ownerLabel(issuer)}, who can no longer share here. Adopt it to restore {role} access.
          </p>
        ) : (
          issuer !== me && <p className="muted small">Shared by {ownerLabel(issuer)}</p>
        )}
      </div>
      {in_trash ? null : suspended ? (
        <Button
          aria-label={`Adopt the share with ${label}`}
          isPending={adopt.isPending}
          onPress={() => adopt.mutate()}
        >
          Adopt
        </Button>
      ) : (
        <Select
          label={`Role of ${label}`}
          hideLabel
          value={change.isPending ? change.variables : role}
          options={ROLES}
          onChange={change.mutate}
        />
      )}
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
  const me = useUser()?.name;
  const inactive = link.in_trash ? 'In trash' : !link.active && 'Inactive';
  const ended = expired ? 'Expired' : downloads_left === 0 ? 'Used up' : inactive;
  const terms = [
    expires_ms === undefined ? 'No expiry' : `Until ${formatDateTime(expires_ms)}`,
    link.has_password && 'Password',
    downloads_left !== undefined && `${formatCount(downloads_left, kind)} left`,
    link.creator !== me && `Created by ${link.creator}`,
  ];
  return (
    <li className="list-row">
      <Icon className="muted" size={20} aria-hidden />
      <div className="grow">
        <div className="row">
          {kind === 'upload' ? 'Upload link' : 'Download link'}
          {ended && <Badge tone="warning">{ended}</Badge>}
        </div>
        {children}
        <p className="muted small">{terms.filter(Boolean).join(' · ')}</p>
        {ended === 'In trash' && <p className="muted small">It works again if the folder is restored.</p>}
        {ended === 'Inactive' && (
          <p className="muted small">
            {link.creator === me
              ? 'The link rules have ended it.'
              : 'The link rules have ended it, or its creator can no longer share here.'}
          </p>
        )}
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
          {ended
            ? 'It does not work now, and will never work again.'
            : 'It stops working at once, for everyone who has it.'}
        </ConfirmDialog>
      )}
    </li>
  );
}
