import { useState } from 'react';
import { groupSubject, ownerLabel, unwrap } from '../../../api';
import { t } from '../../../lib/i18n';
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
  { value: 'user', label: t('A user') },
  { value: 'group', label: t('A group, as team spaces') },
] as const;

type Props = DialogProps & { name: string };

/** For a change that the server may answer with warnings. */
type WarningProps = Props & { onChanged: (reply: { warnings?: string[] }) => void };

export function UserOffboarding({ user: { name, disabled } }: { user: User }) {
  const [warnings, setWarnings] = useState<string[]>();
  const onChanged: WarningProps['onChanged'] = (reply) => setWarnings(reply.warnings);
  const enable = useAdminChange(
    () => unwrap(changeUser(name, { disabled: false })).then(onChanged),
    t('Enabled {name}.', { name }),
  );
  return (
    <Section
      title={t('When someone leaves, or loses a device')}
      description={t(
        'For a leaver, disable the account, hand their spaces to someone else, then remove it. After a loss or theft, sign them out everywhere.',
      )}
    >
      <div className="row wrap">
        {disabled ? (
          <ChangeButton isPending={enable.isPending} onPress={() => enable.mutate()}>
            {t('Enable user')}
          </ChangeButton>
        ) : (
          <DialogButton
            dialog={(onClose) => <DisableDialog name={name} onChanged={onChanged} onClose={onClose} />}
          >
            {t('Disable user')}
          </DialogButton>
        )}
        <DialogButton
          dialog={(onClose) => <SignOutDialog name={name} onChanged={onChanged} onClose={onClose} />}
        >
          {t('Sign out everywhere')}
        </DialogButton>
        <LinkButton href={routes.fileLog + queryString({ user: name })}>
          {t('Look up file access')}
        </LinkButton>
        <DialogButton dialog={(onClose) => <HandOverDialog name={name} onClose={onClose} />}>
          {t('Hand over spaces')}
        </DialogButton>
        <DialogButton variant="danger" dialog={(onClose) => <RemoveDialog name={name} onClose={onClose} />}>
          {t('Remove user')}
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
      title={t('Sign {name} out everywhere?', { name })}
      confirmLabel={t('Sign out')}
      onConfirm={() =>
        unwrap(admin.POST('/v1/users/{user}/sign-out', { params: { path: { user: name } } })).then(onChanged)
      }
      done={t('Signed {name} out everywhere.', { name })}
      onClose={onClose}
    >
      <p>
        {t(
          'Their sessions, devices, temporary keys and unused invitations and codes end. Their shares and public links stay. They can sign in again unless you disable them.',
        )}
      </p>
      <Notice tone="warning">
        {t(
          'Their app passwords and S3 keys are deleted, also those of their IAM users. This cannot be undone.',
        )}
      </Notice>
    </ConfirmChange>
  );
}

function DisableDialog({ name, onChanged, onClose }: WarningProps) {
  return (
    <ConfirmChange
      title={t('Disable {name}?', { name })}
      confirmLabel={t('Disable')}
      onConfirm={() => unwrap(changeUser(name, { disabled: true })).then(onChanged)}
      done={t('Disabled {name}.', { name })}
      onClose={onClose}
    >
      {t(
        'They can no longer sign in, and their devices, keys, shares and links stop working. Their files are kept, and you can enable them again.',
      )}
    </ConfirmChange>
  );
}

function HandOverDialog({ name, onClose }: Props) {
  const [kind, setKind] = useState<'user' | 'group'>('user');
  const [receiver, setReceiver] = useState('');
  const to = kind === 'group' ? groupSubject(receiver.trim()) : receiver.trim();
  return (
    <ChangeDialog
      title={t('Hand over the spaces of {name}?', { name })}
      submitLabel={t('Hand over')}
      danger
      onSubmit={() =>
        unwrap(admin.POST('/v1/users/{user}/hand-over', { params: { path: { user: name } }, body: { to } }))
      }
      done={(spaces) =>
        t('Handed {count, plural, one {# space} other {# spaces}} to {owner}.', {
          count: spaces.length,
          owner: ownerLabel(to),
        })
      }
      onClose={onClose}
    >
      <p>
        {t(
          'All spaces and buckets of {name} get a new owner, and count towards that owner’s quota. Bucket policies stay. Shares stay too, but those of a disabled user are suspended until they are adopted. ACLs stop working, and public links whose creator loses access are removed.',
          { name },
        )}
      </p>
      <Select label={t('New owner')} value={kind} options={RECEIVERS} onChange={setKind} />
      <NameField
        kind={kind}
        label={kind === 'user' ? t('User name') : t('Group name')}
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
      title={t('Remove {name}?', { name })}
      confirmLabel={t('Remove')}
      onConfirm={remove}
      done={t('Removed {name}.', { name })}
      onClose={onClose}
    >
      <p>
        {t(
          'The account is deleted with its keys, devices, sessions and group memberships. This cannot be undone, and the name cannot be used again.',
        )}
      </p>
      {!!owned.data?.length && (
        <Notice tone="warning">
          {t(
            'This user still owns spaces. They keep using storage until you hand them over or delete them, on the Buckets page.',
          )}
        </Notice>
      )}
    </ConfirmChange>
  );
}
