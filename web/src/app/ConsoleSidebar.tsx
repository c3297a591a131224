import {
  ArrowLeft,
  Bot,
  Database,
  DatabaseBackup,
  FileSearch,
  Gauge,
  KeyRound,
  Link2,
  ListChecks,
  LogIn,
  Network,
  ScrollText,
  Share2,
  SlidersHorizontal,
  UserRound,
  UsersRound,
} from 'lucide-react';
import { Fragment } from 'react';
import { routes } from '../lib/router';
import { NavLink, SidebarTop } from './navigation';

const SECTIONS = {
  Cluster: [
    ['Overview', routes.console, Gauge],
    ['Topology', routes.topology, Network],
    ['Jobs', routes.jobs, ListChecks],
    ['Backup', routes.backup, DatabaseBackup],
  ],
  Data: [
    ['Buckets', routes.buckets, Database],
    ['Shares', routes.shares, Share2],
    ['Public links', routes.links, Link2],
  ],
  Access: [
    ['Users', routes.users, UserRound],
    ['Groups', routes.groups, UsersRound],
    ['IAM', routes.iam, Bot],
    ['S3 keys', routes.keys, KeyRound],
    ['Sign-on', routes.signOn, LogIn],
    ['Limits', routes.limits, SlidersHorizontal],
    ['Audit log', routes.audit, ScrollText],
    ['File log', routes.fileLog, FileSearch],
  ],
} as const;

export function ConsoleSidebar({ onClose }: { onClose?: () => void }) {
  return (
    <nav className="sidebar" aria-label="Main">
      <SidebarTop onClose={onClose} />
      <div className="sidebar-spaces">
        {Object.entries(SECTIONS).map(([heading, links]) => (
          <Fragment key={heading}>
            <div className="nav-heading">{heading}</div>
            <ul aria-label={heading}>
              {links.map(([label, href, icon]) => (
                <li key={href}>
                  <NavLink href={href} icon={icon}>
                    {label}
                  </NavLink>
                </li>
              ))}
            </ul>
          </Fragment>
        ))}
      </div>
      <div className="sidebar-bottom">
        <NavLink href={routes.home} icon={ArrowLeft}>
          Back to files
        </NavLink>
      </div>
    </nav>
  );
}
