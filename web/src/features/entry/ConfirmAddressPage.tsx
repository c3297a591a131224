import { useMutation } from '@tanstack/react-query';
import { accountQuery, api, queryClient, unwrap } from '../../api';
import { t } from '../../lib/i18n';
import { routes } from '../../lib/router';
import { displayName, LinkButton } from '../../ui';
import { EntryForm } from './EntryForm';
import { EntryFrame } from './EntryFrame';
import { useLinkToken } from './useLinkToken';

/** Needs no session: the link is often opened on another device. */
export function ConfirmAddressPage() {
  const token = useLinkToken(routes.confirmAddress);
  if (token) return <Confirmation key={token} token={token} />;
  return (
    <EntryFrame
      title={t('This link is incomplete')}
      description={t('Open the whole link that you were sent, or request a new one on your account page.')}
    >
      <AccountLink />
    </EntryFrame>
  );
}

function AccountLink() {
  return <LinkButton href={routes.account}>{t('Go to your account')}</LinkButton>;
}

/** Confirms only when the button is pressed, because mail scanners open links. */
function Confirmation({ token }: { token: string }) {
  const confirm = useMutation({
    mutationFn: () => unwrap(api.POST('/api/v1/confirm-address', { body: { token } })),
    onSuccess: () => queryClient.invalidateQueries(accountQuery),
  });
  if (confirm.data) {
    const values = { address: displayName(confirm.data.address), user: displayName(confirm.data.user) };
    return (
      <EntryFrame
        title={t('Your email address is confirmed')}
        description={t('{address} is now the address of the account {user}.', values)}
      >
        <AccountLink />
      </EntryFrame>
    );
  }
  return (
    <EntryFrame
      title={t('Confirm your email address')}
      description={t('Confirm only if you entered this address on your account page yourself.')}
    >
      <EntryForm submitLabel={t('Confirm address')} request={confirm} onSubmit={confirm.mutate} />
      {confirm.isError && <AccountLink />}
    </EntryFrame>
  );
}
