import { Plus } from 'lucide-react';
import { unwrap } from '../../../api';
import { t } from '../../../lib/i18n';
import { CopyField } from '../../../ui';
import { SecretDialog } from '../../account/parts';
import { admin, ChangeButton, Loaded, Section, useAdminChange, useAdminQuery } from '../shared';
import { KeyTable } from './keys';

export function UserKeys({ name: user }: { name: string }) {
  const keys = useAdminQuery('/v1/keys', { query: { user } });
  const create = useAdminChange(() => unwrap(admin.POST('/v1/keys', { body: { user } })));
  return (
    <Section
      title={t('S3 keys')}
      description={t('A key has the permissions of this user, or of its IAM user.')}
      actions={
        <ChangeButton icon={Plus} isPending={create.isPending} onPress={() => create.mutate()}>
          {t('New S3 key')}
        </ChangeButton>
      }
    >
      <Loaded query={keys} rows={1}>
        {(rows) => (
          <KeyTable label={t('S3 keys')} keys={rows} empty={t('This user has no S3 keys.')} showLastUse />
        )}
      </Loaded>
      {create.data?.secret_key && (
        <SecretDialog title={t('S3 key of {user}', { user })} onClose={create.reset}>
          <CopyField label={t('Access key')} value={create.data.access_key} />
          <CopyField
            label={t('Secret key')}
            value={create.data.secret_key}
            hint={t('Copy it now. It cannot be shown again.')}
          />
        </SecretDialog>
      )}
    </Section>
  );
}
