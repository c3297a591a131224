import { useMutation, useQuery } from '@tanstack/react-query';
import { FolderLock, Plus, UsersRound } from 'lucide-react';
import { useState } from 'react';
import { isTeamSpace, ownerLabel, spaceName, type EntryKind, type Schemas, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { baseName, parentPath } from '../../lib/paths';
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
import { folderAccessQuery } from '../files/restricted';
import { AccessNotes, GrantRow, LinkedRow } from './access';
import { AddPeopleForm } from './AddPeopleForm';
import { CopyAddress } from './CopyAddress';
import { LinkRow } from './LinkRow';
import { MembersDialog } from './MembersDialog';
import { NewLinkForm } from './NewLinkForm';
import { accessQuery, linkPolicyQuery, linksQuery, putShare, ROLES, sharesQuery } from './queries';
import { RestrictDialog } from './RestrictDialog';
import { useMayShare } from './rule';
import { ShareRow } from './ShareRow';
import { personLabel } from './Suggestions';
import './sharing.css';

interface Target {
  space: Space;
  path: string;
  kind: EntryKind;
}

/** Whether the item is a restricted folder, or is in one. */
function useIsRestricted({ space, path, kind }: Target): boolean {
  return !!useQuery(folderAccessQuery(space.id, kind === 'folder' ? path : parentPath(path))).data;
}

export function ShareDialog({ onClose, ...target }: Target & { onClose: () => void }) {
  const { space, path } = target;
  // Kept here, so that a look at the other tab does not lose a URL that the server could not store.
  const [created, setCreated] = useState<Schemas['CreatedLink']>();
  const [other, setOther] = useState<'members' | 'restrict'>();
  const mayShare = useMayShare(space) && (space.role === 'owner' || path !== '');
  const isRestricted = useIsRestricted(target);
  const back = () => setOther(undefined);
  if (other === 'members') return <MembersDialog space={space} onClose={back} />;
  if (other === 'restrict') return <RestrictDialog space={space} path={path} onClose={back} />;
  return (
    <Dialog
      title={t('Share “{name}”', { name: displayName(baseName(path) || spaceName(space)) })}
      onClose={onClose}
      wide
    >
      {mayShare ? (
        <Tabs
          label={t('Ways to share')}
          tabs={[
            {
              id: 'people',
              label: t('People'),
              content: <People {...target} isRestricted={isRestricted} onOpen={setOther} />,
            },
            {
              id: 'links',
              label: t('Links'),
              content: (
                <Links {...target} isRestricted={isRestricted} created={created} onCreated={setCreated} />
              ),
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

interface PeopleProps extends Target {
  isRestricted: boolean;
  onOpen: (dialog: 'members' | 'restrict') => void;
}

function People({ space, path, kind, isRestricted, onOpen }: PeopleProps) {
  const access = useQuery(accessQuery(space, path));
  const shares = useQuery(sharesQuery(space));
  const error = access.error ?? shares.error;
  return (
    <div className="stack sharing-access">
      {isRestricted && (
        <Notice>{t('In a restricted folder, you can share only with people on its list.')}</Notice>
      )}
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
          <Button icon={UsersRound} onPress={() => onOpen('members')}>
            {t('Members')}
          </Button>
        </div>
      )}
      {space.role === 'owner' && kind === 'folder' && path !== '' && (
        <div>
          <Button icon={FolderLock} onPress={() => onOpen('restrict')}>
            {t('Restrict access…')}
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
  // An editor cannot change the shares that managers gave in their own name.
  const inherited = grants.filter(({ reason, who }) =>
    reason === 'share' ? !shares.some(({ user }) => user === who.user) : reason !== 'owner',
  );
  const raise = useMutation({
    mutationFn: (user: string) => putShare(space, path, user, 'editor'),
    onError: toastError,
  });
  const mayRaise = ({ who, reason, suspended }: Schemas['AccessGrant']) =>
    (reason === 'team' || reason === 'folder_share') &&
    path !== '' &&
    !suspended &&
    !shares.some(({ user }) => user === who.user) &&
    !grants.some((other) => other.who.user === who.user && other.reason === 'share') &&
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
  isRestricted: boolean;
  created: Schemas['CreatedLink'] | undefined;
  onCreated: (link: Schemas['CreatedLink']) => void;
}

function Links({ isRestricted, created, onCreated, ...target }: LinksProps) {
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
      {isRestricted && (
        <Notice>{t('Public download links do not work in a restricted folder. Upload links do.')}</Notice>
      )}
      {isRestricted && target.kind === 'file' ? null : !policy.data ? (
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
          isUploadOnly={isRestricted}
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
