import {
  ArrowLeft,
  Bot,
  Database,
  DatabaseBackup,
  FileSearch,
  FolderKanban,
  Gauge,
  KeyRound,
  Link2,
  ListChecks,
  LogIn,
  Mail,
  Network,
  Plug,
  ScrollText,
  Search,
  Share2,
  SlidersHorizontal,
  UserRound,
  UserRoundPlus,
  UsersRound,
} from 'lucide-react';
import { Fragment } from 'react';
import { t } from '../lib/i18n';
import { routes } from '../lib/router';
import { NavLink, SidebarTop } from './navigation';

const SECTIONS = [
  {
    heading: t('Cluster'),
    links: [
      [t('Overview'), routes.console, Gauge],
      [t('Topology'), routes.topology, Network],
      [t('Jobs'), routes.jobs, ListChecks],
      [t('Backup'), routes.backup, DatabaseBackup],
      [t('Mail'), routes.mail, Mail],
    ],
  },
  {
    heading: t('Data'),
    links: [
      [t('Buckets'), routes.buckets, Database],
      [t('Shares'), routes.shares, Share2],
      [t('Public links'), routes.links, Link2],
      [t('Search'), routes.searchIndex, Search],
      [t('Integrations'), routes.integrations, Plug],
    ],
  },
  {
    heading: t('Access'),
    links: [
      [t('Users'), routes.users, UserRound],
      [t('Team spaces'), routes.teams, FolderKanban],
      [t('Groups'), routes.groups, UsersRound],
      [t('Guests'), routes.guests, UserRoundPlus],
      [t('IAM'), routes.iam, Bot],
      [t('S3 keys'), routes.keys, KeyRound],
      [t('Sign-on'), routes.signOn, LogIn],
      [t('Limits'), routes.limits, SlidersHorizontal],
      [t('Audit log'), routes.audit, ScrollText],
      [t('File log'), routes.fileLog, FileSearch],
    ],
  },
] as const;

export function ConsoleSidebar({ onClose }: { onClose?: () => void }) {
  return (
    <nav className="sidebar" aria-label={t('Main')}>
      <SidebarTop onClose={onClose} />
      <div className="sidebar-spaces">
        {SECTIONS.map(({ heading, links }) => (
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
          {t('Back to files')}
        </NavLink>
      </div>
    </nav>
  );
}
