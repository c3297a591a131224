// Users and groups as the admin API returns them, and their addresses.
import type { AdminSchemas } from '../../../api';
import { formatBytes } from '../../../lib/format';
import { queryString } from '../../../lib/query-string';
import { routes } from '../../../lib/router';
import { admin } from '../shared';

export type AdminRole = AdminSchemas['AdminRole'];
export type User = AdminSchemas['UserShown'];
export type Group = AdminSchemas['UserGroup'];
export type IamEntry = AdminSchemas['IamEntry'];
export type Usage = Pick<User | Group, 'quota' | 'used'>;

export const ROLE_LABELS: Record<AdminRole, string> = {
  administrator: 'Administrator',
  read_only: 'Read-only administrator',
};

export const PROVIDER_STATES: Record<AdminSchemas['ProviderState'], string> = {
  suspended: 'Suspended',
  removed: 'Removed',
  lapsed: 'Lapsed',
};

export const ROLE_OPTIONS = [
  { value: '', label: 'User' },
  { value: 'read_only', label: ROLE_LABELS.read_only },
  { value: 'administrator', label: ROLE_LABELS.administrator },
] as const;

export const IAM_KINDS = [
  { id: 'users', label: 'Users', singular: 'IAM user' },
  { id: 'groups', label: 'Groups', singular: 'IAM group' },
  { id: 'roles', label: 'Roles', singular: 'IAM role' },
  { id: 'policies', label: 'Policies', singular: 'IAM policy' },
] as const;

export type IamKind = (typeof IAM_KINDS)[number]['id'];

/** The list of a kind, or with `id` (`OWNER:NAME`) one entry. */
export const iamUrl = (kind: IamKind, id?: string) => routes.iam + queryString({ kind, id });
export const userUrl = (user: string) => routes.users + queryString({ user });
export const groupUrl = (group: string) => routes.groups + queryString({ group });

export const changeUser = (user: string, body: AdminSchemas['UserChange']) =>
  admin.PATCH('/v1/users/{user}', { params: { path: { user } }, body });

/** Null removes the quota. */
export const setUserQuota = (user: string, quota: number | null) =>
  changeUser(user, quota === null ? { no_quota: true } : { quota });

/** Null removes the quota. */
export const setGroupQuota = (group: string, quota: number | null) =>
  admin.PATCH('/v1/user-groups/{group}', { params: { path: { group } }, body: { quota } });

export function signInMethod({ issuer, has_password, totp }: User): string {
  if (issuer) return issuer === 'ldap' ? 'LDAP' : 'Single sign-on';
  if (!has_password) return 'No password yet';
  return totp ? 'Password and code' : 'Password';
}

export function usageText({ used, quota }: Usage): string {
  return quota == null ? formatBytes(used) : `${formatBytes(used)} of ${formatBytes(quota)}`;
}
