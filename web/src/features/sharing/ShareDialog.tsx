import { useQuery } from '@tanstack/react-query';
import { Plus } from 'lucide-react';
import { useState } from 'react';
import { isTeamSpace, ownerLabel, spaceName, type EntryKind, type Schemas, type Space } from '../../api';
import { t } from '../../lib/i18n';
import { baseName, isWithin } from '../../lib/paths';
import { Button, CopyField, Dialog, displayName, ErrorState, Notice, Skeleton, Tabs } from '../../ui';
import { AddPeopleForm } from './AddPeopleForm';
import { CopyAddress } from './CopyAddress';
import { LinkRow } from './LinkRow';
import { NewLinkForm } from './NewLinkForm';
import { linkPolicyQuery, linksQuery, sharesQuery } from './queries';
import { ShareRow } from './ShareRow';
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
            { id: 'people', label: t('People'), content: <People {...target} /> },
            {
              id: 'links',
              label: t('Links'),
              content: <Links {...target} created={created} onCreated={setCreated} />,
            },
          ]}
        />
      ) : (
        <>
          <Notice>{t('Only the owner, {owner}, can share this.', { owner: ownerLabel(space.owner) })}</Notice>
          <CopyAddress space={space} path={path} />
        </>
      )}
    </Dialog>
  );
}

function People({ space, path }: Target) {
  const { data, error, refetch } = useQuery(sharesQuery(space));
  const shares = data?.filter((share) => isWithin(path, share.path));
  return (
    <div className="stack sharing-access">
      <AddPeopleForm space={space} path={path} />
      {isTeamSpace(space) && (
        <Notice>
          {t('This is a team space. Everyone in the {group} has full access.', {
            group: ownerLabel(space.owner),
          })}
        </Notice>
      )}
      {error && <ErrorState error={error} onRetry={refetch} />}
      {!error && !shares && <Skeleton rows={1} />}
      {shares?.length === 0 && (
        <p className="muted">
          {isTeamSpace(space)
            ? t('Not shared with anyone else. A viewer can read. An editor can also change and delete.')
            : t('Not shared with anyone. A viewer can read. An editor can also change and delete.')}
        </p>
      )}
      {!!shares?.length && (
        <ul className="list" aria-label={t('People with access')}>
          {shares.map((share) => (
            <ShareRow key={`${share.user}/${share.path}`} space={space} share={share}>
              {share.path !== path && (
                <p className="muted small">
                  {t('Has access to all of “{name}”', {
                    name: displayName(baseName(share.path) || spaceName(space)),
                  })}
                </p>
              )}
            </ShareRow>
          ))}
        </ul>
      )}
      <CopyAddress space={space} path={path} />
    </div>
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
      {links.length > 0 && (
        <ul className="list" aria-label={t('Links')}>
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
