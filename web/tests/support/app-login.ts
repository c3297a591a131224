import type { APIRequestContext } from '@playwright/test';

/** Starts a sign-in as Nextcloud's apps do. `login` is the page that the app opens in the browser. */
export async function startAppLogin(app: APIRequestContext, serverUrl: string, userAgent = 'Phone') {
  const started = await app.post(`${serverUrl}/index.php/login/v2`, { headers: { 'User-Agent': userAgent } });
  const { login, poll } = (await started.json()) as {
    login: string;
    poll: { token: string; endpoint: string };
  };
  return { login, poll: () => app.post(poll.endpoint, { form: { token: poll.token } }) };
}
