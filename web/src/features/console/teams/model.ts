// Team spaces as the admin API returns them, and their addresses.
import { groupOf, ownerLabel, queryClient, spacesQuery, type AdminSchemas } from '../../../api';
import { queryString } from '../../../lib/query-string';
import { routes } from '../../../lib/router';
import { displayName } from '../../../ui';

export type TeamSpace = AdminSchemas['TeamSpace'];
export type Member = AdminSchemas['MemberShown'];

export const teamUrl = (space: string) => routes.teams + queryString({ space });

export const memberName = ({ name, display_name }: Pick<Member, 'name' | 'display_name'>) =>
  displayName(groupOf(name) === undefined ? display_name || name : ownerLabel(name));

/** The administrator's own list of spaces may have changed too. */
export const refreshOwnSpaces = () => void queryClient.invalidateQueries(spacesQuery);
