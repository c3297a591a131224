// Links into the manual, which the server offers beside the app. deploy/tests checks that the pages exist.
import { withBase } from './base';
import { routes } from './router';

/** `page` is a path in the book, with its anchor. */
export function manualUrl(page: string): string {
  return withBase(`/manual/${page}`);
}

const HELP_PAGES = new Map([
  [routes.filesPath, 'user/web.html'],
  [routes.homePage, 'user/teamwork.html#home'],
  [routes.searchPath, 'user/search.html'],
  [routes.photosPath, 'user/photos.html'],
  [routes.trashPath, 'user/versions.html#trash'],
  [routes.activityPath, 'user/web.html#activity'],
  [routes.rewindPath, 'user/versions.html#restore-to-a-point-in-time'],
  [routes.sharingPath, 'user/sharing.html'],
  [routes.offline, 'user/offline.html'],
  [routes.account, 'user/account.html'],
  [routes.console, 'operations/console.html'],
  [routes.topology, 'operations/disks-and-hosts.html'],
  [routes.jobs, 'operations/jobs.html'],
  [routes.backup, 'operations/backup.html'],
  [routes.mail, 'operations/mail.html'],
  [routes.buckets, 'operations/console.html#objects'],
  [routes.shares, 'operations/sharing.html'],
  [routes.links, 'operations/sharing.html#link-rules'],
  [routes.searchIndex, 'operations/search.html'],
  [routes.integrations, 'operations/console.html#replication-events-and-encryption'],
  [routes.users, 'operations/users.html'],
  [routes.groups, 'operations/users.html#groups'],
  [routes.guests, 'operations/sharing.html#guests-from-outside'],
  [routes.iam, 'operations/users.html#iam-and-sts'],
  [routes.keys, 'operations/users.html'],
  [routes.signOn, 'operations/sign-on.html'],
  [routes.limits, 'operations/quotas.html#rate-limits'],
  [routes.audit, 'operations/audit-log.html'],
  [routes.fileLog, 'operations/file-log.html'],
]);

/** The manual's page for the screen at `pathname`. */
export function helpUrl(pathname: string): string {
  return manualUrl(HELP_PAGES.get(pathname) ?? 'user/web.html');
}
