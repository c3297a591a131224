// Leaves for the identity provider, and returns to the page that was asked for.
import { withBase } from '../../lib/base';
import { t } from '../../lib/i18n';
import { routes } from '../../lib/router';

const RETURN_KEY = 'holdfast.sso-return';

const UNAVAILABLE = t(
  'The sign-in provider cannot be reached, or is not set up correctly. Try again later, or tell your administrator. Accounts with a password on this server still work.',
);

const ERRORS = new Map([
  ['unavailable', UNAVAILABLE],
  [
    'denied',
    t('The provider did not confirm your sign-in. Try again, or ask your administrator for access.'),
  ],
  ['expired', t('The sign-in took too long, or was started in another browser. Start it again here.')],
  ['disabled', t('Your account on this server is disabled. Ask your administrator to enable it.')],
  ['unmapped', t('You are in no group that may use this server. Ask your administrator for access.')],
]);

export function startSso(): void {
  try {
    sessionStorage.setItem(RETURN_KEY, location.href);
  } catch {
    // Without storage, the sign-in ends on the home page.
  }
  location.assign(withBase('/api/v1/sso/start'));
}

function takeReturnUrl(): string | null {
  try {
    const url = sessionStorage.getItem(RETURN_KEY);
    sessionStorage.removeItem(RETURN_KEY);
    return url;
  } catch {
    return null;
  }
}

/** Call before the first render. The server ends each sign-in at the app's root, with `sso_error` if it failed. */
export function resumeAfterSso(): void {
  const url = takeReturnUrl();
  const ssoError = new URLSearchParams(location.search).get('sso_error');
  if (location.pathname === routes.home && (url ?? ssoError))
    history.replaceState({ ssoError }, '', url ?? routes.home);
}

/** Why the sign-in that led to this page failed, if it did. */
export function ssoErrorMessage(): string | undefined {
  const code = (history.state as { ssoError?: string | null } | null)?.ssoError;
  return code ? (ERRORS.get(code) ?? UNAVAILABLE) : undefined;
}
