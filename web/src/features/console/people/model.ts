// Users and groups as the admin API returns them, and their addresses.
import type { Schemas } from '../../../api';
import { formatBytes } from '../../../lib/format';
import { queryString } from '../../../lib/query-string';
import { routes } from '../../../lib/router';
import { admin, segment } from '../shared';

export type AdminRole = Schemas['AdminRole'];

export interface Usage {
  quota: number | null;
  used: number;
}

export interface User extends Usage {
  name: string;
  arn: string;
  display_name: string;
  email: string | null;
  disabled: boolean;
  /** The names of the user's own policies. */
  policies: string[];
  /** The names of shared policies. */
  attached: string[];
  created_ms: number;
  role: AdminRole | null;
  groups: string[];
  /** The provider's URL, or "ldap". Null for a local user. */
  issuer: string | null;
  has_password: boolean;
  totp: boolean;
}

export interface Group extends Usage {
  name: string;
  members: number;
}

export const ROLE_LABELS: Record<AdminRole, string> = {
  administrator: 'Administrator',
  read_only: 'Read-only administrator',
};

export const ROLE_OPTIONS = [
  { value: '', label: 'User' },
  { value: 'read_only', label: ROLE_LABELS.read_only },
  { value: 'administrator', label: ROLE_LABELS.administrator },
] as const;

export const userPath = (name: string) => `/v1/users/${segment(name)}`;
export const groupPath = (name: string) => `/v1/user-groups/${segment(name)}`;
export const userUrl = (user: string) => routes.users + queryString({ user });
export const groupUrl = (group: string) => routes.groups + queryString({ group });

export const changeUser = (name: string, change: object) => admin<User>('PATCH', userPath(name), change);

export function signInMethod({ issuer, has_password, totp }: User): string {
  if (issuer) return issuer === 'ldap' ? 'LDAP' : 'Single sign-on';
  if (!has_password) return 'No password yet';
  return totp ? 'Password and code' : 'Password';
}

export function usageText({ used, quota }: Usage): string {
  return quota === null ? formatBytes(used) : `${formatBytes(used)} of ${formatBytes(quota)}`;
}
