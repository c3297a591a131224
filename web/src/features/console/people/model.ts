// Users and groups as the admin API returns them, and their addresses.
import type { AdminSchemas } from '../../../api';
import { formatBytes } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { queryString } from '../../../lib/query-string';
import { routes } from '../../../lib/router';
import { admin } from '../shared';

export type AdminRole = AdminSchemas['AdminRole'];
export type User = AdminSchemas['UserShown'];
export type Group = AdminSchemas['UserGroup'];
export type IamEntry = AdminSchemas['IamEntry'];
export type Usage = Pick<User | Group, 'quota' | 'used'>;

export const ROLE_LABELS: Record<AdminRole, string> = {
  administrator: t('Administrator'),
  read_only: t('Read-only administrator'),
};

export const PROVIDER_STATES: Record<AdminSchemas['ProviderState'], string> = {
  suspended: t('Suspended'),
  removed: t('Removed'),
  lapsed: t('Lapsed'),
};

export const ROLE_OPTIONS = [
  { value: '', label: t('User') },
  { value: 'read_only', label: ROLE_LABELS.read_only },
  { value: 'administrator', label: ROLE_LABELS.administrator },
] as const;

export const IAM_KINDS = [
  {
    id: 'users',
    label: t('Users'),
    singular: t('IAM user'),
    plural: t('IAM users'),
    all: t('All IAM users'),
    search: t('Search IAM users'),
    empty: t('There are no IAM users.'),
    missing: t('There is no such IAM user'),
  },
  {
    id: 'groups',
    label: t('Groups'),
    singular: t('IAM group'),
    plural: t('IAM groups'),
    all: t('All IAM groups'),
    search: t('Search IAM groups'),
    empty: t('There are no IAM groups.'),
    missing: t('There is no such IAM group'),
  },
  {
    id: 'roles',
    label: t('Roles'),
    singular: t('IAM role'),
    plural: t('IAM roles'),
    all: t('All IAM roles'),
    search: t('Search IAM roles'),
    empty: t('There are no IAM roles.'),
    missing: t('There is no such IAM role'),
  },
  {
    id: 'policies',
    label: t('Policies'),
    singular: t('IAM policy'),
    plural: t('IAM policies'),
    all: t('All IAM policies'),
    search: t('Search IAM policies'),
    empty: t('There are no IAM policies.'),
    missing: t('There is no such IAM policy'),
  },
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
  if (issuer) return issuer === 'ldap' ? 'LDAP' : t('Single sign-on');
  if (!has_password) return t('No password yet');
  return totp ? t('Password and code') : t('Password');
}

export function usageText({ used, quota }: Usage): string {
  return quota == null
    ? formatBytes(used)
    : t('{used} of {quota}', { used: formatBytes(used), quota: formatBytes(quota) });
}
