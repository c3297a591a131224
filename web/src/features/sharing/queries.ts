import { queryOptions } from '@tanstack/react-query';
import {
  api,
  queryClient,
  spaceChanged,
  spacesQuery,
  unwrap,
  type Role,
  type Schemas,
  type Space,
} from '../../api';
import { t } from '../../lib/i18n';
import { sharingRuleQuery } from './rule';

export const sharesQuery = (space: Space) =>
  queryOptions({
    queryKey: ['shares', space.id],
    queryFn: () => unwrap(api.GET('/api/v1/shares', { params: { query: { space: space.id } } })),
  });

export const accessQuery = (space: Space, path: string) =>
  queryOptions({
    queryKey: ['access', space.id, path],
    queryFn: () => unwrap(api.GET('/api/v1/files/access', { params: { query: { space: space.id, path } } })),
  });

export const membersQuery = (space: Space) =>
  queryOptions({
    queryKey: ['members', space.id],
    queryFn: () => unwrap(api.GET('/api/v1/members', { params: { query: { space: space.id } } })),
  });

export const linksQuery = (space: Space) =>
  queryOptions({
    queryKey: ['links', space.id],
    queryFn: () => unwrap(api.GET('/api/v1/links', { params: { query: { space: space.id } } })),
  });

export const linkPolicyQuery = (space: Space) =>
  queryOptions({
    queryKey: ['link-policy', space.id],
    queryFn: () => unwrap(api.GET('/api/v1/link-policy', { params: { query: { space: space.id } } })),
  });

export async function changeLinkRules(space: Space, rules: Omit<Schemas['LinkRulesChange'], 'space'>) {
  await unwrap(api.PUT('/api/v1/link-policy', { body: { space: space.id, ...rules } }));
  await Promise.all([queryClient.invalidateQueries(linkPolicyQuery(space)), reloadLinks(space)]);
}

export const peopleQuery = (q: string) =>
  queryOptions({
    queryKey: ['people-suggestions', q],
    queryFn: () => unwrap(api.GET('/api/v1/people', { params: { query: { q } } })),
    staleTime: 10_000,
    retry: false,
  });

/** The details panel and the marks in lists follow too. */
function reload(list: 'shares' | 'links' | 'members', space: Space) {
  void queryClient.invalidateQueries({ queryKey: ['marks', space.id] });
  return Promise.all(
    [list, 'access'].map((name) => queryClient.invalidateQueries({ queryKey: [name, space.id] })),
  );
}

const reloadShares = (space: Space) => reload('shares', space);
export const reloadLinks = (space: Space) => reload('links', space);

export type Invitation = Pick<Schemas['NewShare'], 'message' | 'until_ms'>;

/** Adds a person or a group, or changes their role. */
export async function putShare(
  space: Space,
  path: string,
  user: string,
  role: Role,
  invitation?: Invitation,
) {
  await unwrap(api.PUT('/api/v1/shares', { body: { space: space.id, path, user, role, ...invitation } }));
  await reloadShares(space);
}

export async function adoptShare(space: Space, path: string, user: string) {
  await unwrap(api.POST('/api/v1/shares/adopt', { body: { space: space.id, path, user } }));
  await reloadShares(space);
}

export async function removeShare(space: Space, path: string, user: string) {
  await unwrap(api.DELETE('/api/v1/shares', { params: { query: { space: space.id, path, user } } }));
  await reloadShares(space);
}

export async function editLink(space: Space, id: string, change: Omit<Schemas['LinkChange'], 'space'>) {
  const body = { space: space.id, ...change };
  await unwrap(api.PATCH('/api/v1/links/{id}', { params: { path: { id } }, body }));
  await reloadLinks(space);
}

export async function adoptLink(space: Space, id: string) {
  await unwrap(api.POST('/api/v1/links/{id}/adopt', { params: { path: { id } }, body: { space: space.id } }));
  await reloadLinks(space);
}

export async function removeLink(space: Space, id: string) {
  await unwrap(api.DELETE('/api/v1/links/{id}', { params: { path: { id }, query: { space: space.id } } }));
  await reloadLinks(space);
}

/** The user's own role can have changed, and with it the list of spaces. */
async function reloadMembers(space: Space) {
  await queryClient.invalidateQueries(spacesQuery);
  await reload('members', space);
}

export async function putMember(space: Space, user: string, role: Schemas['TeamRole']) {
  await unwrap(api.PUT('/api/v1/members', { body: { space: space.id, user, role } }));
  await reloadMembers(space);
}

export async function removeMember(space: Space, user: string) {
  await unwrap(api.DELETE('/api/v1/members', { params: { query: { space: space.id, user } } }));
  await reloadMembers(space);
}

export async function changeSharingRule(space: Space, sharing: Schemas['Sharing']) {
  await unwrap(api.PUT('/api/v1/sharing-rule', { body: { space: space.id, sharing } }));
  await queryClient.invalidateQueries(sharingRuleQuery(space));
}

export const restrictionsQuery = (space: Space) =>
  queryOptions({
    queryKey: ['restrictions', space.id],
    queryFn: () => unwrap(api.GET('/api/v1/restrictions', { params: { query: { space: space.id } } })),
    // A change sends the whole list, so it must not start from an old one.
    gcTime: 0,
  });

/** A restriction also suspends shares and links. */
function reloadRestrictions(space: Space) {
  spaceChanged(space);
  const lists = ['restrictions', 'folder-access', 'access', 'shares', 'links'];
  return Promise.all(lists.map((name) => queryClient.invalidateQueries({ queryKey: [name, space.id] })));
}

export async function putRestriction(space: Space, path: string, listed: Schemas['NewRestrictionMember'][]) {
  const members = listed.map(({ user, role }) => ({ user, role }));
  await unwrap(api.PUT('/api/v1/restrictions', { body: { space: space.id, path, members } }));
  await reloadRestrictions(space);
}

export async function liftRestriction(space: Space, path: string) {
  await unwrap(api.DELETE('/api/v1/restrictions', { params: { query: { space: space.id, path } } }));
  await reloadRestrictions(space);
}

export const ROLES = [
  { value: 'viewer', label: t('Viewer') },
  { value: 'editor', label: t('Editor') },
] as const;

export const TEAM_ROLES = [...ROLES, { value: 'manager', label: t('Manager') }] as const;
