import { Trash2, UserPlus } from 'lucide-react';
import { useState } from 'react';
import { Link } from 'react-aria-components';
import { groupOf, groupSubject } from '../../../api';
import { t } from '../../../lib/i18n';
import { routes } from '../../../lib/router';
import { displayName, Notice, Page, Select } from '../../../ui';
import { TEAM_ROLES } from '../../sharing/queries';
import { BucketQuota } from '../buckets/BucketQuota';
import { DisplayName } from '../buckets/DisplayName';
import { OwnerLink, UserLink } from '../people/parts';
import {
  admin,
  BackLink,
  ConfirmChange,
  DialogButton,
  Facts,
  ListTable,
  Loaded,
  Section,
  useAdminChange,
  useAdminQuery,
  useCanChange,
  type Column,
} from '../shared';
import { AddMembersDialog, AddMembersReport, type Report } from './AddMembers';
import { memberName, refreshOwnSpaces, type Member, type TeamSpace } from './model';

interface MemberProps {
  space: TeamSpace;
  member: Member;
}

async function setRole({ space, member }: MemberProps, role: Member['role'] | null) {
  const params = { path: { bucket: space.name } };
  await admin.POST('/v1/buckets/{bucket}/set-member', { params, body: { user: member.name, role } });
  refreshOwnSpaces();
}

function RoleSelect(props: MemberProps) {
  const change = useAdminChange((role: Member['role']) => setRole(props, role), t('The role is saved.'));
  return (
    <Select
      label={t('Role of {name}', { name: memberName(props.member) })}
      hideLabel
      className="team-role"
      value={props.member.role}
      options={TEAM_ROLES}
      isDisabled={!useCanChange()}
      onChange={change.mutate}
    />
  );
}

function RemoveButton(props: MemberProps) {
  const name = memberName(props.member);
  const dialog = (onClose: () => void) => (
    <ConfirmChange
      title={t('Remove {name} from {group}?', { name, group: displayName(props.space.display_name) })}
      confirmLabel={t('Remove')}
      onConfirm={() => setRole(props, null)}
      onClose={onClose}
    >
      {t('They keep only the access that groups and shares give them. The files stay.')}
    </ConfirmChange>
  );
  return (
    <DialogButton
      variant="ghost"
      className="button-icon"
      icon={Trash2}
      aria-label={t('Remove {name}', { name })}
      dialog={dialog}
    />
  );
}

function Members({ space }: { space: TeamSpace }) {
  const [report, setReport] = useState<Report>();
  const columns: Column<Member>[] = [
    {
      title: t('Member'),
      sort: ({ name }) => name,
      cell: (member) =>
        groupOf(member.name) === undefined ? <UserLink user={member} /> : <OwnerLink owner={member.name} />,
    },
    {
      title: t('Role'),
      sort: ({ role }) => role,
      cell: (member) => <RoleSelect space={space} member={member} />,
    },
    {
      title: t('Actions'),
      kind: 'actions',
      // The owning group always stays a member.
      cell: (member) =>
        member.name !== groupSubject(space.group) && <RemoveButton space={space} member={member} />,
    },
  ];
  return (
    <Section
      title={t('Members')}
      description={t('{count, plural, one {# member} other {# members}}', { count: space.member_count })}
      actions={
        <DialogButton
          variant="primary"
          icon={UserPlus}
          dialog={(onClose) => <AddMembersDialog space={space} onAdded={setReport} onClose={onClose} />}
        >
          {t('Add members')}
        </DialogButton>
      }
    >
      <div>
        <div role="status">{report && <AddMembersReport report={report} />}</div>
        <ListTable
          label={t('Members')}
          columns={columns}
          rows={space.members}
          rowKey={({ name }) => name}
          search={{ label: t('Search members'), text: (member) => `${member.name} ${member.display_name}` }}
          empty={t('No members yet')}
        />
      </div>
      {space.members.length > 0 && !space.members.some(({ role }) => role === 'manager') && (
        <Notice>{t('This space has no manager yet, so only administrators can change its members.')}</Notice>
      )}
    </Section>
  );
}

function Settings({ space }: { space: TeamSpace }) {
  const query = useAdminQuery('/v1/buckets/{bucket}', { path: { bucket: space.name } });
  return (
    <div className="people-columns">
      <Loaded query={query}>
        {(bucket) => (
          <>
            <BucketQuota bucket={bucket} />
            <DisplayName bucket={bucket} />
          </>
        )}
      </Loaded>
      <Section
        title={t('Bucket and group')}
        description={t('Open the bucket to change other settings, or to delete the space.')}
      >
        <Facts
          facts={[
            [t('Bucket'), <Link href={routes.bucket(space.name)}>{space.name}</Link>],
            [t('Owner'), <OwnerLink owner={groupSubject(space.group)} />],
          ]}
        />
      </Section>
    </div>
  );
}

export function TeamPage({ name }: { name: string }) {
  const query = useAdminQuery('/v1/team-spaces/{bucket}', { path: { bucket: name } });
  return (
    <Page
      title={displayName(query.data?.display_name ?? name)}
      description={t('Team space')}
      actions={<BackLink href={routes.teams}>{t('All team spaces')}</BackLink>}
    >
      <Loaded query={query} rows={6}>
        {(space) => (
          <>
            <Members space={space} />
            <Settings space={space} />
          </>
        )}
      </Loaded>
    </Page>
  );
}
