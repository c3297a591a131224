import { useQuery } from '@tanstack/react-query';
import {
  Activity,
  CloudDownload,
  File,
  FolderInput,
  HardDrive,
  Link2,
  Plus,
  Trash2,
  UsersRound,
  X,
  type LucideIcon,
} from 'lucide-react';
import { useState } from 'react';
import { Link } from 'react-aria-components';
import { accountQuery, spacesQuery, type Profile, type Space } from '../api';
import { NewSpaceDialog } from '../features/spaces/SpaceDialogs';
import { formatBytes } from '../lib/format';
import { routes, useLocation } from '../lib/router';
import { IconButton, Logo, Name, ProgressBar, Skeleton } from '../ui';

interface NavLinkProps {
  href: string;
  icon: LucideIcon;
  detail?: string;
  children: string;
}

function NavLink({ href, icon: Icon, detail, children }: NavLinkProps) {
  const here = useLocation();
  const target = new URL(href, here);
  const isCurrent =
    here.pathname === target.pathname && here.searchParams.get('space') === target.searchParams.get('space');
  return (
    <Link href={href} className="nav-link" aria-current={isCurrent ? 'page' : undefined}>
      <Icon size={18} aria-hidden />
      <Name className="grow">{children}</Name>
      {detail && <Name className="nav-detail">{detail}</Name>}
    </Link>
  );
}

function SpaceLinks({ space, isOpen }: { space: Space; isOpen: boolean }) {
  const icon = space.kind === 'file' ? File : space.shared ? FolderInput : HardDrive;
  return (
    <li>
      <NavLink href={routes.files(space)} icon={icon} detail={space.shared ? space.owner : undefined}>
        {space.name}
      </NavLink>
      {isOpen && space.kind === 'folder' && (
        <div className="nav-children">
          <NavLink href={routes.activity(space)} icon={Activity}>
            Activity
          </NavLink>
          {space.role === 'owner' && (
            <NavLink href={routes.sharedByMe(space)} icon={Link2}>
              Shared by me
            </NavLink>
          )}
          {space.role !== 'viewer' && (
            <NavLink href={routes.trash(space)} icon={Trash2}>
              Trash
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
        <ProgressBar label="Storage used" value={used / quota} danger={used >= quota * 0.9} />
      )}
      {formatBytes(used)} {quota !== undefined && `of ${formatBytes(quota)} `}used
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
  const links = (shared: boolean) =>
    (spaces.data ?? [])
      .filter((space) => space.shared === shared)
      .map((space) => <SpaceLinks key={space.id} space={space} isOpen={space.id === current?.id} />);
  const [own, shared] = [links(false), links(true)];

  return (
    <nav className="sidebar" aria-label="Main">
      <div className="sidebar-top">
        <Link href={routes.home} className="brand">
          <Logo />
        </Link>
        {onClose && <IconButton label="Close navigation" icon={X} onPress={onClose} />}
      </div>
      <div className="sidebar-spaces">
        <div className="nav-heading">
          Spaces
          <IconButton label="New space" icon={Plus} onPress={() => setCreating(true)} />
        </div>
        {spaces.isPending ? <Skeleton rows={2} /> : <ul aria-label="Spaces">{own}</ul>}
        <div className="nav-heading">Shared with me</div>
        {shared.length > 0 && <ul aria-label="Shared with me">{shared}</ul>}
        {shared.length === 0 && spaces.data && <p className="nav-empty small muted">Nothing yet</p>}
      </div>
      <div className="sidebar-bottom">
        <NavLink href={routes.offline} icon={CloudDownload}>
          Offline files
        </NavLink>
        {user.administrator && (
          <NavLink href={routes.people} icon={UsersRound}>
            People
          </NavLink>
        )}
        <Quota />
      </div>
      {creating && <NewSpaceDialog onClose={() => setCreating(false)} />}
    </nav>
  );
}
