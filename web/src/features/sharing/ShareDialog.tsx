import { useMutation, useQuery } from '@tanstack/react-query';
import { Plus } from 'lucide-react';
import { useState } from 'react';
import { Form } from 'react-aria-components';
import {
  groupSubject,
  isTeamSpace,
  ownerLabel,
  spaceName,
  type EntryKind,
  type Role,
  type Schemas,
  type Space,
} from '../../api';
import { baseName, isWithin } from '../../lib/paths';
import {
  Button,
  CopyField,
  Dialog,
  displayName,
  ErrorNotice,
  ErrorState,
  Notice,
  Select,
  Skeleton,
  Tabs,
  TextField,
} from '../../ui';
import { NewLinkForm } from './NewLinkForm';
import { findGroups, linkPolicyQuery, linksQuery, putShare, ROLES, sharesQuery } from './queries';
import { LinkRow, ShareRow } from './rows';
import { SuggestField } from './SuggestField';
import './sharing.css';

const RECEIVERS = [
  { value: 'user', label: 'Person' },
  { value: 'group', label: 'Group' },
] as const;

interface Target {
  space: Space;
  path: string;
  kind: EntryKind;
}

export function ShareDialog({ onClose, ...target }: Target & { onClose: () => void }) {
  const { space, path } = target;
  // Kept here, so that a look at the other tab does not lose a URL that is shown only once.
  const [created, setCreated] = useState<Schemas['CreatedLink']>();
  return (
    <Dialog title={`Share “${displayName(baseName(path) || spaceName(space))}”`} onClose={onClose} wide>
      {space.role === 'owner' ? (
        <Tabs
          label="Ways to share"
          tabs={[
            { id: 'people', label: 'People', content: <People {...target} /> },
            {
              id: 'links',
              label: 'Links',
              content: <Links {...target} created={created} onCreated={setCreated} />,
            },
          ]}
        />
      ) : (
        <Notice>Only the owner, {ownerLabel(space.owner)}, can share this.</Notice>
      )}
    </Dialog>
  );
}

function People({ space, path }: Target) {
  const { data, error, refetch } = useQuery(sharesQuery(space));
  const [receiver, setReceiver] = useState<'user' | 'group'>('user');
  const [name, setName] = useState('');
  const [role, setRole] = useState<Role>('viewer');
  const add = useMutation({
    mutationFn: () =>
      putShare(space, path, receiver === 'group' ? groupSubject(name.trim()) : name.trim(), role),
    onSuccess: () => setName(''),
  });
  const shares = data?.filter((share) => isWithin(path, share.path));
  return (
    <>
      <Form
        className="sharing-add"
        onSubmit={(event) => {
          event.preventDefault();
          add.mutate();
        }}
      >
        <Select label="Share with" value={receiver} options={RECEIVERS} onChange={setReceiver} />
        {receiver === 'group' ? (
          <SuggestField
            label="Group name"
            value={name}
            onChange={setName}
            source="groups"
            suggest={findGroups}
            isRequired
          />
        ) : (
          <TextField label="User name" value={name} onChange={setName} isRequired autoComplete="off" />
        )}
        <Select label="Role" value={role} options={ROLES} onChange={setRole} />
        <Button type="submit" variant="primary" isPending={add.isPending}>
          Share
        </Button>
      </Form>
      <ErrorNotice error={add.error} />
      {isTeamSpace(space) && (
        <Notice>This is a team space. Everyone in the {ownerLabel(space.owner)} has full access.</Notice>
      )}
      {error && <ErrorState error={error} onRetry={refetch} />}
      {!error && !shares && <Skeleton rows={1} />}
      {shares?.length === 0 && (
        <p className="muted">
          Not shared with anyone{isTeamSpace(space) && ' else'}. A viewer can read. An editor can also change
          and delete.
        </p>
      )}
      {!!shares?.length && (
        <ul className="list" aria-label="People with access">
          {shares.map((share) => (
            <ShareRow key={`${share.user}/${share.path}`} space={space} share={share}>
              {share.path !== path && (
                <p className="muted small">
                  Has access to all of “{displayName(baseName(share.path) || spaceName(space))}”
                </p>
              )}
            </ShareRow>
          ))}
        </ul>
      )}
    </>
  );
}

interface LinksProps extends Target {
  created: Schemas['CreatedLink'] | undefined;
  onCreated: (link: Schemas['CreatedLink']) => void;
}

function Links({ created, onCreated, ...target }: LinksProps) {
  const { space, path } = target;
  const { data, error, refetch } = useQuery(linksQuery(space));
  const policy = useQuery(linkPolicyQuery(space));
  const [adding, setAdding] = useState(false);
  if (!data && !created)
    return error ? <ErrorState error={error} onRetry={refetch} /> : <Skeleton rows={2} />;
  const links = data?.filter((link) => link.path === path) ?? [];
  const showCreated = created && (error !== null || links.some(({ id }) => id === created.id));
  return (
    <>
      {showCreated && (
        <CopyField
          label="Link"
          value={location.origin + created.url_path}
          hint="Copy it now. It cannot be shown again."
        />
      )}
      {links.length > 0 && (
        <ul className="list" aria-label="Links">
          {links.map((link) => (
            <LinkRow key={link.id} space={space} link={link} />
          ))}
        </ul>
      )}
      {!policy.data ? (
        policy.error ? (
          <ErrorState error={policy.error} onRetry={policy.refetch} />
        ) : (
          <Skeleton rows={1} />
        )
      ) : !policy.data.effective.enabled ? (
        <Notice>
          {policy.data.administrators.enabled
            ? 'Public links are turned off for this space. Its link rules are under “Shared by me”.'
            : 'An administrator has turned public links off.'}{' '}
          You can still share with people and groups.
        </Notice>
      ) : adding || links.length === 0 ? (
        <NewLinkForm
          rules={policy.data.effective}
          {...target}
          onCreated={(link) => {
            setAdding(false);
            onCreated(link);
          }}
        />
      ) : (
        <div>
          <Button icon={Plus} onPress={() => setAdding(true)}>
            New link
          </Button>
        </div>
      )}
    </>
  );
}
