// The sentence and the destination of a notification.
import type { Schemas } from '../../api/types';
import { formatBytes } from '../../lib/format';
import { t } from '../../lib/i18n';
import { routes } from '../../lib/router';
import { displayName } from '../../ui/Name';

export type Notification = Schemas['Notification'];

export function describe(item: Notification): string {
  const values = {
    person: displayName(item.by_name ?? item.by ?? ''),
    name: displayName(item.target?.name ?? ''),
  };
  switch (item.kind) {
    case 'shared':
      return item.can_edit
        ? t('{person} shared “{name}” with you. You can edit it.', values)
        : t('{person} shared “{name}” with you. You can view it.', values);
    case 'mentioned':
      return t('{person} mentioned you in a comment on “{name}”.', values);
    case 'commented':
      return t('{person} commented on “{name}”.', values);
    case 'uploaded': {
      const upload = { ...values, count: item.files ?? 1, sender: displayName(item.sender ?? '') };
      // A visitor can give any name, so the sentence must not read like one about a user.
      return item.sender
        ? t(
            'A visitor who gave the name “{sender}” uploaded {count, plural, one {# file} other {# files}} to “{name}”.',
            upload,
          )
        : t('A visitor uploaded {count, plural, one {# file} other {# files}} to “{name}”.', upload);
    }
    case 'new_files':
      return t('{count, plural, one {# new file} other {# new files}} in “{name}”.', {
        ...values,
        count: item.files ?? 1,
      });
    case 'unusual_changes':
      return t(
        'Unusual changes in “{name}”: {person} changed, renamed or deleted at least {count, number} files using “{device}”.',
        { ...values, count: item.files ?? 0, device: displayName(item.device ?? '') },
      );
    case 'quota': {
      const usage = {
        ...values,
        team: displayName(item.team ?? ''),
        used: formatBytes(item.used_bytes ?? 0),
        quota: formatBytes(item.quota_bytes ?? 0),
      };
      if (item.target) return t('The space “{name}” is nearly full: {used} of {quota} used.', usage);
      return item.team
        ? t('The storage of the team {team} is nearly full: {used} of {quota} used.', usage)
        : t('Your storage is nearly full: {used} of {quota} used.', usage);
    }
  }
}

/** `teamSpace` is the id of a space of the notification's team, if the user has one. */
export function destination(item: Notification, teamSpace?: string): string {
  const { kind, target, comment } = item;
  if (kind === 'unusual_changes' && target?.space) {
    return routes.rewind({ id: target.space }, '', { at: item.since_ms, user: item.by, device: item.device });
  }
  if (target?.id) return routes.byId(target.id) + (comment ? `&comment=${encodeURIComponent(comment)}` : '');
  const id = target?.space ?? teamSpace;
  if (id === undefined) return routes.account;
  return kind === 'quota' ? routes.storage({ id }) : routes.files({ id });
}
