// An owner, and the receiver of a share, is a user's name or `group:NAME`.
import { t } from '../lib/i18n';
import type { Space } from './types';

const GROUP_PREFIX = 'group:';

export const groupSubject = (group: string) => GROUP_PREFIX + group;

/** The group's name, or undefined for a user. */
export function groupOf(subject: string): string | undefined {
  return subject.startsWith(GROUP_PREFIX) ? subject.slice(GROUP_PREFIX.length) : undefined;
}

/** "alice", or "design group". */
export function ownerLabel(subject: string): string {
  const group = groupOf(subject);
  return group === undefined ? subject : t('{group} group', { group });
}

/** Whether the space belongs to one of the user's groups. */
export function isTeamSpace(space: Space): boolean {
  return !space.shared && groupOf(space.owner) !== undefined;
}

/** What people call a space. Its `name` is that of the bucket. */
export function spaceName({ name, display_name, space_kind }: Space): string {
  return space_kind === 'personal' && display_name === name ? t('My files') : display_name;
}

/** The name with the owner, for a list that mixes the user's own spaces with others. */
export function spaceLabel(space: Space): string {
  if (isTeamSpace(space)) {
    return t('{name} (team space, {owner})', { name: spaceName(space), owner: ownerLabel(space.owner) });
  }
  return space.shared ? `${spaceName(space)} (${ownerLabel(space.owner)})` : spaceName(space);
}
