// An owner, and the receiver of a share, is a user's name or `group:NAME`.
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
  return group === undefined ? subject : `${group} group`;
}

/** Whether the space belongs to one of the user's groups. */
export function isTeamSpace(space: Space): boolean {
  return !space.shared && groupOf(space.owner) !== undefined;
}
