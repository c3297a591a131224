import { queryOptions, useQuery } from '@tanstack/react-query';
import { api, isTeamSpace, unwrap, type Space } from '../../api';

export const sharingRuleQuery = (space: Space) =>
  queryOptions({
    queryKey: ['sharing-rule', space.id],
    queryFn: () => unwrap(api.GET('/api/v1/sharing-rule', { params: { query: { space: space.id } } })),
    staleTime: 10_000,
  });

/** Whether the user may share files and folders. Sharing the whole space needs the role `owner`. */
export function useMayShare(space: Space): boolean {
  const isTeamEditor = isTeamSpace(space) && space.role === 'editor';
  const { data } = useQuery({ ...sharingRuleQuery(space), enabled: isTeamEditor });
  return space.role === 'owner' || (isTeamEditor && data?.may_share === true);
}

/** Whether new and adopted shares and links belong to the team. */
export function useSharesAsTeam(space: Space): boolean {
  const { data } = useQuery({ ...sharingRuleQuery(space), enabled: isTeamSpace(space) });
  return data?.sharing === 'team' || data?.sharing === 'editors';
}
