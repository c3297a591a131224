import { useMutation, useQuery } from '@tanstack/react-query';
import { Plus, UsersRound } from 'lucide-react';
import { useState } from 'react';
import { isTeamSpace, ownerLabel, spaceName, type EntryKind, type Schemas, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { baseName } from '../../lib/paths';
import {
  Button,
  CopyField,
  Dialog,
  displayName,
  ErrorState,
  Notice,
  Skeleton,
  Tabs,
  toastError,
} from '../../ui';
import { AccessNotes, GrantRow, LinkedRow } from './access';
import { AddPeopleForm } from './AddPeopleForm';
import { CopyAddress } from './CopyAddress';
import { LinkRow } from './LinkRow';
import { MembersDialog } from './MembersDialog';
import { NewLinkForm } from './NewLinkForm';
import { accessQuery, linkPolicyQuery, linksQuery, putShare, ROLES, sharesQuery } from './queries';
import { ShareRow } from './ShareRow';
import { personLabel } from './Suggestions';
import './sharing.css';

interface Target {
  space: Space;
  path: string;
  kind: EntryKind;
}

export function ShareDialog({ onClose, ...target }: Target & { onClose: () => void }) {
  const { space, path } = target;
  // Kept here, so that a look at the other tab does not lose a URL that the server could not store.
  const [created, setCreated] = useState<Schemas['CreatedLink']>();
  const [showsMembers, setShowsMembers] = useState(false);
  if (showsMembers) return <MembersDialog space={space} onClose={() => setShowsMembers(false)} />;
  return (
    <Dialog
      title={t('Share “{name}”', { name: displayName(baseName(path) || spaceName(space)) })}
      onClose={onClose}
      wide
    >
      {space.role === 'owner' ? (
        <Tabs
          label={t('Ways to share')}
          tabs={[
            {
              id: 'people',
              label: t('People'),
              content: <People {...target} onMembers={() => setShowsMembers(true)} />,
            },
            {
              id: 'links',
              label: t('Links'),
              content: <Links {...target} created={created} onCreated={setCreated} />,
            },
          ]}
        />
      ) : (
        <>
          <Notice>
            {isTeamSpace(space)
              ? t('Only managers of the team space can share this.')
              : t('Only the owner, {owner}, can share this.', { owner: ownerLabel(space.owner) })}
          </Notice>
          <CopyAddress space={space} path={path} />
        </>
      )}
    </Dialog>
  );
}

function People({ space, path, kind, onMembers }: Target & { onMembers: () => void }) {
  const access = useQuery(accessQuery(space, path));
  const shares = useQuery(sharesQuery(space));
  const error = access.error ?? shares.error;
  return (
    <div className="stack sharing-access">
      <AddPeopleForm
        roles={ROLES}
        submitLabel={t('Share')}
        allowsGuests
        onAdd={(user, role, invitation) => putShare(space, path, user, role, invitation)}
      />
      {error ? (
        <ErrorState error={error} onRetry={() => Promise.all([access.refetch(), shares.refetch()])} />
      ) : access.data && shares.data ? (
        <PeopleList
          space={space}
          path={path}
          kind={kind}
          access={access.data}
          shares={shares.data.filter((share) => share.path === path)}
        />
      ) : (
        <Skeleton rows={1} />
      )}
      {isTeamSpace(space) && path === '' && (
        <div>
          <Button icon={UsersRound} onPress={onMembers}>
            {t('Members')}
          </Button>
        </div>
      )}
      <CopyAddress space={space} path={path} />
    </div>
  );
}

interface PeopleListProps extends Target {
  access: Schemas['ItemAccess'];
  /** The shares of the item itself. Only they can be changed here. */
  shares: Schemas['Share'][];
}

function PeopleList({ space, path, kind, access, shares }: PeopleListProps) {
  const { grants, links = 0, links_above = 0 } = access;
  const inherited = grants.filter(({ reason }) => reason === 'team' || reason === 'folder_share');
  const raise = useMutation({
    mutationFn: (user: string) => putShare(space, path, user, 'editor'),
    onError: toastError,
  });
  const mayRaise = ({ who, suspended }: Schemas['AccessGrant']) =>
    path !== '' &&
    !suspended &&
    !shares.some(({ user }) => user === who.user) &&
    !grants.some((other) => other.who.user === who.user && other.role !== 'viewer' && !other.suspended);
  if (shares.length + inherited.length + links + links_above === 0 && !access.has_other_rules) {
    return (
      <p className="muted">
        {t('Not shared with anyone. A viewer can read. An editor can also change and delete.')}
      </p>
    );
  }
  return (
    <>
      <ul className="list" aria-label={t('People with access')}>
        {shares.map((share) => (
          <ShareRow
            key={share.user}
            space={space}
            share={share}
            guest={grants.find(({ who }) => who.user === share.user)?.guest}
          />
        ))}
        {inherited.map((grant) => (
          <GrantRow
            key={`${grant.reason}/${grant.who.user}/${grant.folder ?? ''}`}
            space={space}
            grant={grant}
          >
            {mayRaise(grant) && (
              <Button
                className="sharing-raise"
                isPending={raise.isPending && raise.variables === grant.who.user}
                onPress={() => raise.mutate(grant.who.user)}
              >
                {kind === 'file' ? t('Allow editing this file') : t('Allow editing this folder')}
                <span className="visually-hidden">{personLabel(grant.who)}</span>
              </Button>
            )}
          </GrantRow>
        ))}
        <LinkedRow space={space} access={access} />
      </ul>
      <AccessNotes access={access} />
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
  const access = useQuery(accessQuery(space, path)).data;
  const [adding, setAdding] = useState(false);
  if (!data && !created)
    return error ? <ErrorState error={error} onRetry={refetch} /> : <Skeleton rows={2} />;
  const links = data?.filter((link) => link.path === path) ?? [];
  const listed = links.find(({ id }) => id === created?.id);
  const showCreated = created && (error !== null || listed !== undefined);
  return (
    <>
      {showCreated && (
        <CopyField
          label={t('Link')}
          value={location.origin + created.url_path}
          hint={listed?.hidden && t('Copy it now. It cannot be shown again.')}
        />
      )}
      {links.length + (access?.links_above ?? 0) > 0 && (
        <ul className="list" aria-label={t('Links')}>
          {links.map((link) => (
            <LinkRow key={link.id} space={space} link={link} />
          ))}
          {access && <LinkedRow space={space} access={{ ...access, links: 0 }} />}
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
            ? t('Public links are turned off for this space. Its link rules are under “Shared by me”.')
            : t('An administrator has turned public links off.')}{' '}
          {t('You can still share with people and groups.')}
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
            {t('New link')}
          </Button>
        </div>
      )}
    </>
  );
}
