// The parts of the server's answer on who has access, for the share dialog and the details panel.
import { Link2 } from 'lucide-react';
import { useState, type ReactNode } from 'react';
import { spaceName, type Schemas, type Space } from '../../api';
import { formatDateTime } from '../../lib/format';
import { t } from '../../lib/i18n';
import { baseName } from '../../lib/paths';
import { Badge, displayName, Name } from '../../ui';
import { ROLES } from './queries';
import { loginOf, PersonIcon, personLabel } from './Suggestions';

type Grant = Schemas['AccessGrant'];
type Access = Schemas['ItemAccess'];

const folderName = (space: Space, path: string) => displayName(baseName(path) || spaceName(space));

function roleName({ role, reason }: Grant): string {
  if (role === 'owner') return reason === 'team' ? t('Manager') : t('Owner');
  return ROLES.find(({ value }) => value === role)?.label ?? role;
}

function describeReason({ reason, folder }: Grant, space: Space): string {
  switch (reason) {
    case 'owner':
      return t('Owns the space');
    case 'team':
      return t('Member of the team space');
    case 'restriction':
      return t('On the list of the restricted folder');
    case 'share':
      return t('Shared directly');
    case 'folder_share':
      return folder === undefined
        ? t('Through a folder above')
        : t('Has access to all of “{name}”', { name: folderName(space, folder) });
  }
}

export function GuestEnd({ guest: { until_ms } }: { guest: Schemas['Guest'] }) {
  const [now] = useState(Date.now);
  if (until_ms == null) return <p className="muted small">{t('No end date')}</p>;
  const time = formatDateTime(until_ms);
  return (
    <p className="muted small">
      {until_ms > now ? t('Until {time}', { time }) : t('Access ended on {time}', { time })}
    </p>
  );
}

export function GrantRow({ space, grant, children }: { space: Space; grant: Grant; children?: ReactNode }) {
  const { who, guest } = grant;
  return (
    <li className="list-row sharing-grant">
      <PersonIcon user={who.user} />
      <div className="grow">
        <div className="row wrap">
          <Name>{personLabel(who)}</Name>
          {grant.includes_you && <Badge>{t('You')}</Badge>}
          {guest && <Badge tone="accent">{t('Guest')}</Badge>}
          {grant.suspended && (
            <Badge tone="warning">
              {grant.reason === 'restriction' ? t('Has no access') : t('Suspended')}
            </Badge>
          )}
        </div>
        <p className="muted small">
          {[loginOf(who), describeReason(grant, space)].filter(Boolean).join(' · ')}
        </p>
        {guest && <GuestEnd guest={guest} />}
        {children}
      </div>
      <span className="muted small sharing-role">{roleName(grant)}</span>
    </li>
  );
}

/** Nothing, unless a link leads to the item or to a folder above it. */
export function LinkedRow({ space, access }: { space: Space; access: Access }) {
  const { links = 0, links_above = 0, linked_folders } = access;
  if (links + links_above === 0) return null;
  const lines = [
    ...(links > 0 ? [t('{count, plural, one {# link} other {# links}} to this item', { count: links })] : []),
    ...linked_folders.map((path) => t('Through a link to “{name}”', { name: folderName(space, path) })),
    ...(links_above > 0 && linked_folders.length === 0 ? [t('Through a folder above')] : []),
  ];
  return (
    <li className="list-row sharing-grant">
      <Link2 className="muted" size={20} aria-hidden />
      <div className="grow">
        {t('Anyone with a link')}
        {lines.map((line, index) => (
          <p key={index} className="muted small">
            {line}
          </p>
        ))}
      </div>
    </li>
  );
}

export function AccessNotes({ access }: { access: Access }) {
  return (
    <>
      {access.has_more && (
        <p className="muted small">{t('More people have access than this list can show.')}</p>
      )}
      {access.has_other_rules && (
        <p className="muted small">{t('A bucket policy or an ACL may give or deny further access.')}</p>
      )}
    </>
  );
}
