import { useState } from 'react';
import { groupSubject, ownerLabel, unwrap } from '../../../api';
import { formatCount } from '../../../lib/format';
import { queryString } from '../../../lib/query-string';
import { navigate, routes } from '../../../lib/router';
import { LinkButton, Notice, Select } from '../../../ui';
import {
  admin,
  ChangeButton,
  ChangeDialog,
  ConfirmChange,
  DialogButton,
  Section,
  ServerMessage,
  useAdminChange,
  useAdminQuery,
} from '../shared';
import { changeUser, type User } from './model';
import { NameField } from './NameField';
import type { DialogProps } from './parts';

const RECEIVERS = [
  { value: 'user', label: 'A user' },
  { value: 'group', label: 'A group, as team spaces' },
] as const;

type Props = DialogProps & { name: string };

/** For a change that the server may answer with warnings. */
type WarningProps = Props & { onChanged: (reply: { warnings?: string[] }) => void };

export function UserOffboarding({ user: { name, disabled } }: { user: User }) {
  const [warnings, setWarnings] = useState<string[]>();
  const onChanged: WarningProps['onChanged'] = (reply) => setWarnings(reply.warnings);
  const enable = useAdminChange(
    () => unwrap(changeUser(name, { disabled: false })).then(onChanged),
    `Enabled ${name}.`,
  );
  return (
    <Section
      title="When someone leaves, or loses a device"
      description="For a leaver, disable the account, hand their spaces to someone else, then remove it. After a loss or theft, sign them out everywhere."
    >
      <div className="row wrap">
        {disabled ? (
          <ChangeButton isPending={enable.isPending} onPress={() => enable.mutate()}>
            Enable user
          </ChangeButton>
        ) : (
          <DialogButton
            dialog={(onClose) => <DisableDialog name={name} onChanged={onChanged} onClose={onClose} />}
          >
            Disable user
          </DialogButton>
        )}
        <DialogButton
          dialog={(onClose) => <SignOutDialog name={name} onChanged={onChanged} onClose={onClose} />}
        >
          Sign out everywhere
        </DialogButton>
        <LinkButton href={routes.fileLog + queryString({ user: name })}>Look up file access</LinkButton>
        <DialogButton dialog={(onClose) => <HandOverDialog name={name} onClose={onClose} />}>
          Hand over spaces
        </DialogButton>
        <DialogButton variant="danger" dialog={(onClose) => <RemoveDialog name={name} onClose={onClose} />}>
          Remove user
        </DialogButton>
      </div>
      {warnings?.map((warning) => (
        <div key={warning} role="status">
          <Notice tone="warning">
            <ServerMessage>{warning}</ServerMessage>
          </Notice>
        </div>
      ))}
    </Section>
  );
}

function SignOutDialog({ name, onChanged, onClose }: WarningProps) {
  return (
    <ConfirmChange
      title={`Sign ${name} out everywhere?`}
      confirmLabel="Sign out"
      onConfirm={() =>
        unwrap(admin.POST('/v1/users/{user}/sign-out', { params: { path: { user: name } } })).then(onChanged)
      }
      done={`Signed ${name} out everywhere.`}
      onClose={onClose}
    >
      <p>
        Their sessions, devices, temporary keys and unused invitations and codes end. Their shares and public
        links stay. They can sign in again unless you disable them.
      </p>
      <Notice tone="warning">
        Their app passwords and S3 keys are deleted, also those of their IAM users. This cannot be undone.
      </Notice>
    </ConfirmChange>
  );
}

function DisableDialog({ name, onChanged, onClose }: WarningProps) {
  return (
    <ConfirmChange
      title={`Disable ${name}?`}
      confirmLabel="Disable"
      onConfirm={() => unwrap(changeUser(name, { disabled: true })).then(onChanged)}
      done={`Disabled ${name}.`}
      onClose={onClose}
    >
      They can no longer sign in, and their devices, keys, shares and links stop working. Their files are
      kept, and you can enable them again.
    </ConfirmChange>
  );
}

function HandOverDialog({ name, onClose }: Props) {
  const [kind, setKind] = useState<'user' | 'group'>('user');
  const [receiver, setReceiver] = useState('');
  const to = kind === 'group' ? groupSubject(receiver.trim()) : receiver.trim();
  return (
    <ChangeDialog
      title={`Hand over the spaces of ${name}?`}
      submitLabel="Hand over"
      danger
      onSubmit={() =>
        unwrap(admin.POST('/v1/users/{user}/hand-over', { params: { path: { user: name } }, body: { to } }))
      }
      done={(spaces) => `Handed ${formatCount(spaces.length, 'space')} to ${ownerLabel(to)}.`}
      onClose={onClose}
    >
      <p>
        All spaces and buckets of {name} get a new owner, and count towards that owner’s quota. Bucket
        policies stay. Shares stay too, but those of a disabled user are suspended until they are adopted.
        ACLs stop working, and public links whose creator loses access are removed.
      </p>
      <Select label="New owner" value={kind} options={RECEIVERS} onChange={setKind} />
      <NameField
        kind={kind}
        label={kind === 'user' ? 'User name' : 'Group name'}
        value={receiver}
        onChange={setReceiver}
        isRequired
      />
    </ChangeDialog>
  );
}

function RemoveDialog({ name, onClose }: Props) {
  const owned = useAdminQuery('/v1/buckets', { query: { owner: name, limit: 1 } });
  async function remove() {
    await admin.DELETE('/v1/users/{user}', { params: { path: { user: name } } });
    navigate(routes.users, { replace: true });
  }
  return (
    <ConfirmChange
      title={`Remove ${name}?`}
      confirmLabel="Remove"
      onConfirm={remove}
      done={`Removed ${name}.`}
      onClose={onClose}
    >
      <p>
        The account is deleted with its keys, devices, sessions and group memberships. This cannot be undone,
        and the name cannot be used again.
      </p>
      {!!owned.data?.length && (
        <Notice tone="warning">
          This user still owns spaces. They keep using storage until you hand them over or delete them, on the
          Buckets page.
        </Notice>
      )}
    </ConfirmChange>
  );
}
