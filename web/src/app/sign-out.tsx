import { api, unwrap } from '../api';
import { t } from '../lib/i18n';
import { Button, toastError } from '../ui';

export async function signOut(leave: () => void) {
  // Offline copies go first: they must not outlive a sign-out that fails halfway.
  await (await import('../features/offline')).clearOfflineData();
  await unwrap(api.DELETE('/api/v1/session'));
  leave();
}

/** Signs out, and returns to this address after the next sign-in. */
export function SwitchAccount() {
  return (
    <Button onPress={() => void signOut(() => location.reload()).catch(toastError)}>
      {t('Use another account')}
    </Button>
  );
}
