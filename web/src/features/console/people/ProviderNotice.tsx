import { asSentence, formatDate } from '../../../lib/format';
import { Notice } from '../../../ui';
import { PROVIDER_STATES, type User } from './model';

/** Says why the identity provider's user has no access. */
export function ProviderNotice({ user: { provider_status: status } }: { user: User }) {
  if (!status) return null;
  return (
    <Notice tone="warning">
      <p>
        {PROVIDER_STATES[status.state]}. {asSentence(status.reason)} Their devices, keys, shares and links do
        not work.
      </p>
      {status.removal_ms && (
        <p>
          Their devices and keys will be deleted on {formatDate(status.removal_ms)}, unless the provider
          admits them again.
        </p>
      )}
    </Notice>
  );
}
