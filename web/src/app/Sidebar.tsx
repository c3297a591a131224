import { useQuery } from '@tanstack/react-query';
import {
  Activity,
  ChartPie,
  CloudDownload,
  File,
  FolderInput,
  Gauge,
  HardDrive,
  House,
  Images,
  Link2,
  Plus,
  Trash2,
  UsersRound,
} from 'lucide-react';
import { Suspense, useState } from 'react';
import {
  accountQuery,
  groupOf,
  isTeamSpace,
  ownerLabel,
  spaceName,
  spacesQuery,
  type Profile,
  type Space,
} from '../api';
import { useMayShare } from '../features/sharing/rule';
import { formatBytes } from '../lib/format';
import { t } from '../lib/i18n';
import { routes } from '../lib/router';
import { IconButton, ProgressBar, Skeleton } from '../ui';
import { NewSpaceDialog } from './lazy';
import { NavLink, SidebarTop } from './navigation';

type Section = 'own' | 'team' | 'shared';

const ICONS = { own: HardDrive, team: UsersRound, shared: FolderInput };

function sectionOf(space: Space): Section {
  return isTeamSpace(space) ? 'team' : space.shared ? 'shared' : 'own';
}

function SharingLink({ space }: { space: Space }) {
  return (
    useMayShare(space) && (
      <NavLink href={routes.sharedByMe(space)} icon={Link2}>
        {t('Shared by me')}
      </NavLink>
    )
  );
}

function SpaceLinks({ space, isOpen }: { space: Space; isOpen: boolean }) {
  const section = sectionOf(space);
  const icon = space.kind === 'file' ? File : ICONS[section];
  // A group that was created for the space has the bucket's name, which tells people nothing.
  const team = groupOf(space.owner) === space.name ? undefined : groupOf(space.owner);
  const detail = { own: undefined, team, shared: ownerLabel(space.owner) }[section];
  return (
    <li>
      <NavLink href={routes.files(space)} icon={icon} detail={detail}>
        {spaceName(space)}
      </NavLink>
      {isOpen && space.kind === 'folder' && (
        <div className="nav-children">
          <NavLink href={routes.activity(space)} icon={Activity}>
            {t('Activity')}
          </NavLink>
          <SharingLink space={space} />
          {space.role === 'owner' && (
            <NavLink href={routes.storage(space)} icon={ChartPie}>
              {t('Storage')}
            </NavLink>
          )}
          {space.role !== 'viewer' && (
            <NavLink href={routes.trash(space)} icon={Trash2}>
              {t('Trash')}
            </NavLink>
          )}
        </div>
      )}
    </li>
  );
}

function Quota() {
  const account = useQuery(accountQuery).data;
  if (!account) return null;
  const { used_bytes: used, quota_bytes: quota } = account;
  return (
    <div className="quota small muted">
      {quota !== undefined && (
        <ProgressBar label={t('Storage used')} value={used / quota} danger={used >= quota * 0.9} />
      )}
      {quota === undefined
        ? t('{used} used', { used: formatBytes(used) })
        : t('{used} of {quota} used', { used: formatBytes(used), quota: formatBytes(quota) })}
    </div>
  );
}

export function Sidebar({
  user,
  current,
  onClose,
}: {
  user: Profile;
  current?: Space;
  onClose?: () => void;
}) {
  const spaces = useQuery(spacesQuery);
  const [creating, setCreating] = useState(false);
  const links = (section: Section) =>
    (spaces.data ?? [])
      .filter((space) => sectionOf(space) === section)
      .map((space) => <SpaceLinks key={space.id} space={space} isOpen={space.id === current?.id} />);
  const [own, team, shared] = [links('own'), links('team'), links('shared')];
  const folders = spaces.data?.filter(({ kind }) => kind === 'folder') ?? [];
  const photoSpace =
    current?.kind === 'folder' ? current : (folders.find((space) => !space.shared) ?? folders[0]);

  return (
    <nav className="sidebar" aria-label={t('Main')}>
      <SidebarTop onClose={onClose} />
      <div className="sidebar-spaces">
        <NavLink href={routes.homePage} icon={House}>
          {t('Home')}
        </NavLink>
        {photoSpace && (
          <NavLink href={routes.photos(photoSpace)} icon={Images}>
            {t('Photos')}
          </NavLink>
        )}
        {!user.guest && (
          <>
            <div className="nav-heading">
              {t('Spaces')}
              <IconButton label={t('New space')} icon={Plus} onPress={() => setCreating(true)} />
            </div>
            {spaces.isPending ? <Skeleton rows={2} /> : <ul aria-label={t('Spaces')}>{own}</ul>}
          </>
        )}
        {team.length > 0 && (
          <>
            <div className="nav-heading">{t('Team spaces')}</div>
            <ul aria-label={t('Team spaces')}>{team}</ul>
          </>
        )}
        <div className="nav-heading">{t('Shared with me')}</div>
        {shared.length > 0 && <ul aria-label={t('Shared with me')}>{shared}</ul>}
        {shared.length === 0 && spaces.data && <p className="nav-empty small muted">{t('Nothing yet')}</p>}
      </div>
      <div className="sidebar-bottom">
        <NavLink href={routes.offline} icon={CloudDownload}>
          {t('Offline files')}
        </NavLink>
        {user.role && (
          <NavLink href={routes.console} icon={Gauge}>
            {t('Admin console')}
          </NavLink>
        )}
        {!user.guest && <Quota />}
      </div>
      <Suspense>{creating && <NewSpaceDialog onClose={() => setCreating(false)} />}</Suspense>
    </nav>
  );
}
