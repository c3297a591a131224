import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { api, isApiError, unwrap } from '../api';
import { countUnsent, discardUnsentAfter } from '../features/uploads/unsent';
import { t } from '../lib/i18n';
import { Button, ConfirmDialog, Notice, toastError } from '../ui';

const endThisSession = () => unwrap(api.DELETE('/api/v1/session'));

/** Ends the session, and removes what this browser holds for the user. */
export async function signOut(leave: () => void, endSession: () => Promise<unknown> = endThisSession) {
  const { clearOfflineData } = await import('../features/offline');
  await discardUnsentAfter(endSession).catch((error: unknown) => {
    if (!isApiError(error, 'offline')) throw error;
    throw new Error(
      t('You are still signed in, because the server cannot be reached. Try again with a network.'),
    );
  });
  await clearOfflineData();
  leave();
}

export function UnsentNotice() {
  const count = useQuery({ queryKey: ['unsent'], queryFn: countUnsent, gcTime: 0 }).data;
  if (!count) return null;
  return (
    <Notice tone="warning">
      {t('{count, plural, one {# file has} other {# files have}} not been uploaded.', { count })}{' '}
      {t('Signing out cancels all uploads and deletes the app’s copies.')}{' '}
      {t('Photos that you took in this app may exist nowhere else.')}
    </Notice>
  );
}

/** `start` signs out, but asks first if files are unsent. The caller renders `question`. */
export function useSignOut(leave: () => void) {
  const [isAsking, setAsking] = useState(false);
  const start = () =>
    void countUnsent()
      .then((count) => (count > 0 ? setAsking(true) : signOut(leave)))
      .catch(toastError);
  const question = isAsking && (
    <ConfirmDialog
      title={t('Sign out before everything is uploaded?')}
      confirmLabel={t('Delete and sign out')}
      danger
      onConfirm={() => signOut(leave)}
      onClose={() => setAsking(false)}
    >
      <UnsentNotice />
    </ConfirmDialog>
  );
  return { start, question };
}

/** Signs out, and returns to this address after the next sign-in. */
export function SwitchAccount() {
  const { start, question } = useSignOut(() => location.reload());
  return (
    <>
      <Button onPress={start}>{t('Use another account')}</Button>
      {question}
    </>
  );
}
