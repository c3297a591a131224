import { queryOptions } from '@tanstack/react-query';
import { api, queryClient, unwrap, type Role, type Schemas, type Space } from '../../api';

export const sharesQuery = (space: Space) =>
  queryOptions({
    queryKey: ['shares', space.id],
    queryFn: () => unwrap(api.GET('/api/v1/shares', { params: { query: { space: space.id } } })),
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
  await Promise.all([
    queryClient.invalidateQueries(linkPolicyQuery(space)),
    queryClient.invalidateQueries(linksQuery(space)),
  ]);
}

export const findGroups = (search: string) =>
  unwrap(api.GET('/api/v1/groups', { params: { query: { search } } }));

/** Adds a person or a group, or changes their role. */
export async function putShare(space: Space, path: string, user: string, role: Role) {
  await unwrap(api.PUT('/api/v1/shares', { body: { space: space.id, path, user, role } }));
  await queryClient.invalidateQueries(sharesQuery(space));
}

export async function adoptShare(space: Space, path: string, user: string) {
  await unwrap(api.POST('/api/v1/shares/adopt', { body: { space: space.id, path, user } }));
  await queryClient.invalidateQueries(sharesQuery(space));
}

export async function removeShare(space: Space, path: string, user: string) {
  await unwrap(api.DELETE('/api/v1/shares', { params: { query: { space: space.id, path, user } } }));
  await queryClient.invalidateQueries(sharesQuery(space));
}

export async function removeLink(space: Space, id: string) {
  await unwrap(api.DELETE('/api/v1/links/{id}', { params: { path: { id }, query: { space: space.id } } }));
  await queryClient.invalidateQueries(linksQuery(space));
}

export const ROLES: { value: Role; label: string }[] = [
  { value: 'viewer', label: 'Viewer' },
  { value: 'editor', label: 'Editor' },
];
