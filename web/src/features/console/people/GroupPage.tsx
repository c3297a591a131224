import { groupSubject } from '../../../api';
import { t } from '../../../lib/i18n';
import { navigate, routes } from '../../../lib/router';
import { displayName, Page } from '../../../ui';
import { admin, BackLink, ConfirmChange, DialogButton, Loaded, Section, useAdminQuery } from '../shared';
import { Caps } from './Caps';
import { GroupMembers } from './GroupMembers';
import { setGroupQuota } from './model';
import type { DialogProps } from './parts';
import { ReceivedShares } from './shares';
import { Storage } from './Storage';

export function GroupPage({ name }: { name: string }) {
  const query = useAdminQuery('/v1/user-groups/{group}', { path: { group: name } });
  return (
    <Page
      title={displayName(name)}
      description={t('Group')}
      actions={<BackLink href={routes.groups}>{t('All groups')}</BackLink>}
    >
      <Loaded query={query} rows={6}>
        {(group) => (
          <>
            <GroupMembers group={group} />
            <Storage
              title={t('Team spaces')}
              owner={groupSubject(name)}
              usage={group}
              empty={t('This group owns no team space.')}
              onQuota={(quota) => setGroupQuota(name, quota)}
            />
            <Caps owner={groupSubject(name)} />
            <Section title={t('Shared with this group')}>
              <ReceivedShares guests={[groupSubject(name)]} empty={t('Nothing is shared with this group.')} />
            </Section>
            <Section
              title={t('Delete this group')}
              description={t('Hand over or delete its team spaces first.')}
              actions={
                <DialogButton
                  variant="danger"
                  dialog={(onClose) => <DeleteDialog group={name} onClose={onClose} />}
                >
                  {t('Delete group')}
                </DialogButton>
              }
            />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function DeleteDialog({ group, onClose }: DialogProps & { group: string }) {
  async function remove() {
    await admin.DELETE('/v1/user-groups/{group}', { params: { path: { group } } });
    navigate(routes.groups, { replace: true });
  }
  return (
    <ConfirmChange
      title={t('Delete the group {group}?', { group })}
      confirmLabel={t('Delete')}
      onConfirm={remove}
      done={t('Deleted the group {group}.', { group })}
      onClose={onClose}
    >
      {t(
        'Its members lose everything that is shared with it, at once. Their accounts stay. This cannot be undone, and the name cannot be used again.',
      )}
    </ConfirmChange>
  );
}
