import { asSentence, formatDate } from '../../../lib/format';
import { t } from '../../../lib/i18n';
import { Notice } from '../../../ui';
import { PROVIDER_STATES, type User } from './model';

/** Says why the identity provider's user has no access. */
export function ProviderNotice({ user: { provider_status: status } }: { user: User }) {
  if (!status) return null;
  return (
    <Notice tone="warning">
      <p>
        {t('{state}. {reason} Their devices, keys, shares and links do not work.', {
          state: PROVIDER_STATES[status.state],
          reason: asSentence(status.reason),
        })}
      </p>
      {status.removal_ms && (
        <p>
          {t('Their devices and keys will be deleted on {date}, unless the provider admits them again.', {
            date: formatDate(status.removal_ms),
          })}
        </p>
      )}
    </Notice>
  );
}
