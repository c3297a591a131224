import { t } from '../../../lib/i18n';
import { Page } from '../../../ui';
import { EncryptionKeys } from './EncryptionKeys';
import { Remotes } from './Remotes';
import { Webhooks } from './Webhooks';

export function IntegrationsPage() {
  return (
    <Page
      title={t('Integrations')}
      description={t('The targets and keys that buckets use for events, replication and encryption.')}
    >
      <Webhooks />
      <Remotes />
      <EncryptionKeys />
    </Page>
  );
}
