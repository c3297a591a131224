import { Plus } from 'lucide-react';
import { useState } from 'react';
import { Link } from 'react-aria-components';
import { unwrap } from '../../../api';
import { formatBytes } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { navigate, useLocation } from '../../../lib/router';
import { Name, Page, TextField } from '../../../ui';
import { NameField } from '../people/NameField';
import type { DialogProps } from '../people/parts';
import { admin, adminQuery, ChangeDialog, DialogButton, PagedTable, type Column } from '../shared';
import { memberName, refreshOwnSpaces, teamUrl, type TeamSpace } from './model';
import { TeamPage } from './TeamPage';
import './teams.css';

function membersText({ members, member_count }: TeamSpace) {
  if (member_count === 0) return <span className="muted">{t('No members yet')}</span>;
  const [names, count] = [members.map(memberName).join(', '), member_count - members.length];
  return count > 0 ? t('{names} and {count, number} more', { names, count }) : names;
}

function quotaText({ quota, group_quota }: TeamSpace) {
  if (group_quota != null && (quota == null || group_quota < quota)) {
    return t('{size} for the group', { size: formatBytes(group_quota) });
  }
  return quota == null ? <span className="muted">{t('None')}</span> : formatBytes(quota);
}

const COLUMNS: Column<TeamSpace>[] = [
  {
    title: t('Team space'),
    sort: (space) => space.display_name,
    cell: (space) => (
      <>
        <Link href={teamUrl(space.name)}>
          <Name>{space.display_name}</Name>
        </Link>
        <p className="muted small phone-only">
          {t('{count, plural, one {# member} other {# members}}', { count: space.member_count })}
        </p>
      </>
    ),
  },
  { title: t('Members'), sort: (space) => space.member_count, cell: membersText, desktopOnly: true },
  { title: t('Used'), kind: 'number', sort: ({ used }) => used, cell: ({ used }) => formatBytes(used) },
  {
    title: t('Quota'),
    kind: 'number',
    sort: ({ quota, group_quota }) => (quota == null ? group_quota : Math.min(quota, group_quota ?? quota)),
    cell: quotaText,
  },
];

export function TeamsPage() {
  const name = useLocation().searchParams.get('space');
  if (name) return <TeamPage key={name} name={name} />;
  return (
    <Page
      title={t('Team spaces')}
      description={t('The files of a team space belong to the team, and stay when a member leaves.')}
      actions={
        <DialogButton variant="primary" icon={Plus} dialog={(onClose) => <NewTeamDialog onClose={onClose} />}>
          {t('New team space')}
        </DialogButton>
      }
    >
      <PagedTable
        label={t('Team spaces')}
        query={(query) => adminQuery('/v1/team-spaces', { query })}
        searchLabel={t('Search team spaces')}
        columns={COLUMNS}
        rowKey={(space) => space.name}
        empty={t('There are no team spaces yet.')}
      />
    </Page>
  );
}

function NewTeamDialog({ onClose }: DialogProps) {
  const [name, setName] = useState('');
  const [group, setGroup] = useState('');
  async function create() {
    const body = { display_name: name, group: group.trim() || null };
    const space = await unwrap(admin.POST('/v1/team-spaces', { body }));
    refreshOwnSpaces();
    navigate(teamUrl(space.name));
  }
  return (
    <ChangeDialog title={t('New team space')} submitLabel={t('Create')} onSubmit={create} onClose={onClose}>
      <TextField
        label={t('Name')}
        hint={t('Up to 60 characters, such as Sales Team. You add the members in the next step.')}
        autoComplete="off"
        value={name}
        onChange={setName}
        isRequired
        autoFocus
      />
      <NameField
        kind="group"
        label={t('Existing group whose members manage it (optional)')}
        value={group}
        onChange={setGroup}
      />
    </ChangeDialog>
  );
}
