// Adds many members at once, and says what became of each.
import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { groupOf, groupSubject, unwrap, type AdminSchemas } from '../../../api';
import { useDebounced } from '../../../lib/hooks';
import { t } from '../../../lib/i18n';
import { Checkbox, displayName, Name, Notice, Select } from '../../../ui';
import { TEAM_ROLES } from '../../sharing/queries';
import type { DialogProps } from '../people/parts';
import { admin, ChangeDialog, CodeField, Loaded, SearchField } from '../shared';
import { memberName, refreshOwnSpaces, type Member, type TeamSpace } from './model';
import { pastedPeople } from './pasted-people';

export type Report = AdminSchemas['MembersAdded'];
type Candidate = Pick<Member, 'name' | 'display_name'>;

/** Of users, and of groups. */
const CANDIDATES = 50;

/** With the login, because two users can have one name. */
function fullName(member: Candidate): string {
  const name = memberName(member);
  return name === member.name || groupOf(member.name) !== undefined ? name : `${name} (${member.name})`;
}

async function findCandidates(search: string) {
  const params = { query: { search, limit: CANDIDATES } };
  const [users, groups] = await Promise.all([
    unwrap(admin.GET('/v1/users', { params })),
    unwrap(admin.GET('/v1/user-groups', { params })),
  ]);
  const found: Candidate[] = [
    ...users.filter((user) => !user.guest && !user.disabled),
    ...groups
      .filter((group) => group.members > 0)
      .map(({ name }) => ({ name: groupSubject(name), display_name: name })),
  ];
  return { found, hasMore: Math.max(users.length, groups.length) === CANDIDATES };
}

interface PickerProps {
  space: TeamSpace;
  picked: string[];
  onChange: (picked: string[]) => void;
}

function Picker({ space, picked, onChange }: PickerProps) {
  const [typed, setTyped] = useState('');
  const search = useDebounced(typed.trim());
  const query = useQuery({
    queryKey: ['admin', 'member-candidates', search],
    queryFn: () => findCandidates(search),
    placeholderData: keepPreviousData,
  });
  const isMember = (name: string) => space.members.some((member) => member.name === name);
  return (
    // Enter in the search field must not submit a half-made choice.
    <div className="tight" onKeyDown={(event) => event.key === 'Enter' && event.preventDefault()}>
      <SearchField label={t('Search users and groups')} value={typed} onChange={setTyped} />
      <Loaded query={query}>
        {({ found, hasMore }) => (
          <div className="team-candidates" role="group" aria-label={t('Users and groups')}>
            {found.map((candidate) => (
              <Checkbox
                key={candidate.name}
                isDisabled={isMember(candidate.name)}
                isSelected={isMember(candidate.name) || picked.includes(candidate.name)}
                onChange={(on) =>
                  onChange(
                    on ? [...picked, candidate.name] : picked.filter((name) => name !== candidate.name),
                  )
                }
              >
                <Name>{fullName(candidate)}</Name>
              </Checkbox>
            ))}
            {found.length === 0 && <p className="muted small">{t('Nothing matches this search.')}</p>}
            {hasMore && <p className="muted small">{t('Search to find the others.')}</p>}
          </div>
        )}
      </Loaded>
    </div>
  );
}

interface AddMembersProps extends DialogProps {
  space: TeamSpace;
  onAdded: (report: Report) => void;
}

export function AddMembersDialog({ space, onAdded, onClose }: AddMembersProps) {
  const [picked, setPicked] = useState<string[]>([]);
  const [pasted, setPasted] = useState('');
  const [role, setRole] = useState<Member['role']>('editor');
  const users = [...new Set([...picked, ...pastedPeople(pasted)])];
  async function add() {
    const params = { path: { bucket: space.name } };
    onAdded(await unwrap(admin.POST('/v1/buckets/{bucket}/add-members', { params, body: { users, role } })));
    refreshOwnSpaces();
  }
  return (
    <ChangeDialog
      title={t('Add members to {name}', { name: displayName(space.display_name) })}
      submitLabel={t('Add')}
      isSubmitDisabled={users.length === 0}
      onSubmit={add}
      onClose={onClose}
      wide
    >
      <Picker space={space} picked={picked} onChange={setPicked} />
      <CodeField label={t('Or paste user names or addresses')} rows={3} value={pasted} onChange={setPasted}>
        {t('Copy them from a mail program or a spreadsheet, or type one on each line.')}
      </CodeField>
      {users.length > 0 && (
        <p className="team-entries small">
          {t('To add ({count, number}): {names}', {
            count: users.length,
            names: displayName(users.join('; ')),
          })}
        </p>
      )}
      <Select label={t('Role')} value={role} options={TEAM_ROLES} onChange={setRole} />
      <p className="muted small">
        {t(
          'A viewer can read. An editor can also change and delete. A manager can also share, and change the members. A person with several roles has the highest.',
        )}
      </p>
    </ChangeDialog>
  );
}

export function AddMembersReport({ report: { added, kept, not_found, refused } }: { report: Report }) {
  const listed = (names: string[]) => ({ count: names.length, names: displayName(names.join('; ')) });
  return (
    <div className="tight team-report">
      {not_found.length + refused.length > 0 && (
        <Notice tone="warning">
          {not_found.length > 0 && (
            <p>{t('Not found, and not added ({count, number}): {names}', listed(not_found))}</p>
          )}
          {refused.map(({ entry, reason }) => (
            <p key={entry}>{t('“{name}” was not added: {reason}', { name: displayName(entry), reason })}</p>
          ))}
        </Notice>
      )}
      {added.length > 0 && (
        <Notice tone="accent">{t('Added ({count, number}): {names}', listed(added.map(fullName)))}</Notice>
      )}
      {kept.length > 0 && (
        <Notice>
          {t('Members already, with unchanged roles ({count, number}): {names}', listed(kept.map(fullName)))}
        </Notice>
      )}
    </div>
  );
}
