import type { Page } from '@playwright/test';
import { readFile } from 'node:fs/promises';
import {
  Api,
  button,
  checkScreen,
  choose,
  confirm,
  expect,
  field,
  folderUrl,
  goTo,
  PASSWORD,
  row,
  rowAction,
  signIn,
  startServer,
  test,
} from './fixtures.ts';
import { startAppLogin } from './support/app-login.ts';
import { CLIENT, startProvider } from './support/oidc.ts';
import { oneTimeCode } from './support/totp.ts';

const SSO_BUTTON = 'Sign in with Example ID';

async function signInAtProvider(page: Page, account: string) {
  await button(page, SSO_BUTTON).click();
  await field(page, 'Account').fill(account);
  await button(page, 'Continue').click();
}

const recoveryCodes = (page: Page) =>
  page.getByRole('list', { name: 'Recovery codes' }).getByRole('listitem');

test('single sign-on maps a claim to a group, and an outage locks no administrator out @desktop @long', async ({
  page,
  user,
  admin,
  server,
  otherPage,
}) => {
  const provider = await startProvider(server.url, { dana: ['designers'] });
  const [operator, dana, stranger] = [await otherPage(), await otherPage(), await otherPage()];
  try {
    await test.step('set the provider up', async () => {
      await admin.callAdmin('POST', '/user-groups', { data: { name: 'design' } });
      await operator.goto('/console/sign-on');
      await signIn(operator, 'admin');
      await field(operator, 'Use OpenID Connect').check();
      await field(operator, 'Issuer URL').fill(provider.issuer);
      await field(operator, 'Provider name').fill('Example ID');
      await field(operator, 'Client ID').fill(CLIENT.id);
      await field(operator, 'Client secret').fill(CLIENT.secret);
      await field(operator, 'Days until credentials lapse').fill('14');
      await field(operator, 'Allowed domains').fill('* ');
      await button(operator, 'Add mapping').click();
      await field(operator, 'Provider’s group').fill('designers');
      await field(operator, 'Group here').fill('desing');
      await button(operator, 'Save').click();
      await expect(operator.getByRole('alert')).toContainText('no group desing');
      await field(operator, 'Group here').fill('design');
      await button(operator, 'Test connection').click();
      await expect(operator.getByText('The provider answers')).toBeVisible();
      await button(operator, 'Save').click();
      await expect(field(operator, 'Client secret')).toHaveAttribute('placeholder', 'Unchanged');

      // A second save must keep the secret, which the page no longer has.
      await field(operator, 'Let in only those who match a mapping').check();
      await button(operator, 'Save').click();
      await confirm(operator, 'Save changes');
      expect(await (await admin.callAdmin('GET', '/sign-on')).json()).toMatchObject({
        oidc: { credential_days: 14, allowed_domains: ['*'] },
      });

      await button(operator, 'New SCIM token').click();
      await field(operator, 'Name').fill('provider');
      await button(operator, 'Create').click();
      const headers = { Authorization: `Bearer ${await field(operator, 'Token').inputValue()}` };
      const scimUsers = `${await field(operator, 'SCIM URL').inputValue()}/Users`;
      await button(operator, 'Done').click();
      expect((await stranger.request.get(scimUsers, { headers })).status()).toBe(200);
      await button(operator, 'Revoke provider').click();
      await confirm(operator, 'Revoke');
      expect((await stranger.request.get(scimUsers, { headers })).status()).toBe(401);

      await field(operator, 'Client ID').fill('another');
      await button(operator, 'Test connection').click();
      await expect(operator.getByText('The client ID changes')).toBeVisible();
      await field(operator, 'Use a directory').check();
      await checkScreen(operator, 'sign-on');
      await button(operator, 'Discard').click();
    });

    await test.step('sign in, and return to the page that was asked for', async () => {
      const app = await startAppLogin(stranger.request, server.url);
      await dana.goto(app.login);
      await signInAtProvider(dana, 'dana');
      await button(dana, 'Approve').click();
      await expect(dana.getByRole('heading', { name: 'App approved' })).toBeVisible();
      expect(await (await app.poll()).json()).toMatchObject({ loginName: 'dana' });
      await dana.goto('/account');
      await expect(dana.getByText('Signed in as <b>dana</b> (dana)')).toBeVisible();
      await expect(dana.getByText('You sign in through your organization')).toBeVisible();
      await expect(button(dana, 'Change password')).toBeHidden();
      await expect(dana.getByText('unless you sign in here again')).toBeVisible();

      expect(await (await admin.callAdmin('GET', '/users/dana')).json()).not.toHaveProperty(
        'last_sign_in_ms',
        null,
      );

      await stranger.goto('/console/users');
      await signInAtProvider(stranger, 'sam');
      await expect(stranger.getByRole('alert')).toContainText('You are in no group');
    });

    await test.step('a member loses a shared folder when removed', async () => {
      await user.api.put(user.space, 'sketches/logo.txt', 'logo');
      await page.goto(folderUrl(user.space));
      await rowAction(page, 'sketches', 'Share');
      await field(page, 'Add people or groups').fill('design');
      await page.getByRole('option', { name: 'design group' }).click();
      await button(page.getByRole('dialog'), 'Share').click();
      await expect(field(page, 'Role of design group')).toHaveValue('viewer');
      await checkScreen(page, 'share-group');

      await dana.reload();
      await goTo(dana, 'sketches');
      await expect(row(dana, 'logo.txt')).toBeVisible();
      await operator.goto('/console/groups?group=design');
      await button(operator, 'Remove dana').click();
      await expect(operator.getByText('at the provider too')).toBeVisible();
      await confirm(operator, 'Remove');
      await dana.reload();
      await expect(dana.getByRole('heading', { name: 'File or folder not found' })).toBeVisible();
    });

    await test.step('the provider is down', async () => {
      provider.stop();
      // The gateway caches the provider's endpoints for five seconds.
      await expect
        .poll(
          async () => {
            const response = await stranger.request.get(`${server.url}/api/v1/sso/start`, {
              maxRedirects: 0,
            });
            return response.headers().location;
          },
          { timeout: 15_000 },
        )
        .toContain('sso_error=unavailable');
      await button(stranger, SSO_BUTTON).click();
      await expect(stranger.getByRole('alert')).toContainText('provider cannot be reached');
      await checkScreen(stranger, 'sso-down');
      await signIn(stranger, 'admin');
      await expect(stranger.getByRole('heading', { name: 'Users', level: 1 })).toBeVisible();
      await goTo(stranger, 'Sign-on');
      await button(stranger, 'Test connection').click();
      await expect(stranger.getByRole('alert')).toContainText(provider.issuer);
    });
  } finally {
    provider.stop();
    await admin.callAdmin('PUT', '/sign-on', { data: {} });
  }
});

test('a directory check applies held-back users only after a confirmation @desktop', async ({
  page,
  admin,
  server,
}) => {
  // The server's tests cover the check with a real directory.
  const saved = (await (await admin.callAdmin('GET', '/sign-on')).json()) as object;
  const ldap = {
    url: 'ldaps://127.0.0.1',
    ca: '',
    bind_dn: '',
    base_dn: 'dc=example',
    user_filter: '',
    id_attribute: '',
    group_base_dn: '',
  };
  await page.route('**/v1/sign-on', (route) => route.fulfill({ json: { ...saved, ldap } }));
  await page.route('**/v1/sign-on/check', (route) => {
    const { force } = route.request().postDataJSON() as { force: boolean };
    const users = ['dana', 'sam'];
    return route.fulfill({
      json: { checked: 3, updated: [], removed: force ? users : [], held_back: force ? [] : users },
    });
  });
  await new Api(page.request, server).signIn('admin');
  await page.goto('/console/sign-on');
  await button(page, 'Check now').click();
  await expect(page.getByText('Held back: dana, sam.')).toBeVisible();
  await button(page, 'Apply anyway').click();
  await confirm(page, 'Apply');
  await expect(page.getByText('Lost access: dana, sam.')).toBeVisible();
});

test('two-step verification takes a code or a recovery code, each once @desktop', async ({ page, user }) => {
  await page.goto('/account');
  await button(page, 'Turn on').click();
  await field(page, 'Current password').fill(PASSWORD);
  await button(page, 'Continue').click();
  const secret = await field(page, 'Setup key').inputValue();
  await checkScreen(page, 'two-step-setup');
  await field(page, '6-digit code').fill(oneTimeCode(secret));
  await button(page, 'Verify').click();
  const recovery = await recoveryCodes(page).first().innerText();
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    button(page, 'Download the codes').click(),
  ]);
  expect(await readFile(await download.path(), 'utf8')).toContain(recovery);
  await button(page, 'Done').click();

  async function signInWithRecoveryCode() {
    await choose(page, /^Account menu/, 'Sign out');
    await signIn(page, user.name);
    await button(page, 'Use a recovery code').click();
    await field(page, 'Recovery code').fill(recovery);
    await button(page, 'Verify').click();
  }
  await signInWithRecoveryCode();
  await signInWithRecoveryCode();
  await expect(page.getByRole('alert')).toContainText('was used already');
  await button(page, 'Use the app').click();
  await checkScreen(page, 'two-step-code');
  await field(page, '6-digit code').fill(oneTimeCode(secret, 1));
  await button(page, 'Verify').click();

  await choose(page, /^Account menu/, 'Account');
  await button(page, 'Turn off').click();
  await field(page, 'Current password').fill(PASSWORD);
  await confirm(page, 'Turn off');
  await expect(button(page, 'Turn on')).toBeVisible();
});

test('required two-step verification is set up at the next sign-in @desktop @long', async ({
  page,
  context,
  request,
}) => {
  // A server of its own, because the setting ends the sessions of other tests.
  const server = await startServer();
  try {
    const admin = new Api(context.request, server);
    await admin.setUp('admin');
    await page.clock.install();
    await page.goto(`${server.url}/console/sign-on`);
    await field(page, 'Require it for local accounts').check();
    await button(page, 'Save').click();
    await confirm(page, 'Save changes');

    await signIn(page, 'admin');
    const secret = await field(page, 'Setup key').inputValue();
    await checkScreen(page, 'two-step-required');
    await field(page, '6-digit code').fill(oneTimeCode(secret));
    await page.keyboard.press('Enter');
    await expect(recoveryCodes(page).first()).toBeVisible();

    // The codes stay while the user saves them in another window.
    await page.clock.fastForward('05:00');
    await page.evaluate(() => window.dispatchEvent(new Event('visibilitychange')));
    await checkScreen(page, 'recovery-codes');
    await button(page, 'I have saved them').click();
    await choose(page, /^Account menu/, 'Account');
    await expect(page.getByText('Your administrator requires it')).toBeVisible();
    await expect(button(page, 'Turn off')).toBeHidden();

    // After the loss of a phone, an administrator resets it.
    const bob = new Api(request, server);
    const signInBob = async (code?: string) =>
      (
        await bob.call('POST', '/session', { data: { user: 'bob', password: PASSWORD, code } })
      ).json() as Promise<{ two_step_secret?: string }>;
    await admin.createUser('bob');
    await signInBob(oneTimeCode((await signInBob()).two_step_secret ?? ''));
    await page.goto(`${server.url}/console/users?user=bob`);
    await button(page, 'Reset two-step verification').click();
    await confirm(page, 'Reset');
    expect(await signInBob()).toHaveProperty('two_step_secret');
  } finally {
    await server.stop();
  }
});

test('hf login goes through the browser @desktop', async ({ user, server, otherPage }) => {
  const page = await otherPage();
  const login = await server.hfBrowserLogin('workstation');
  try {
    await page.goto(login.url.replace(/port=\d+/, '$&/path'));
    await signIn(page, user.name);
    await expect(page.getByRole('heading', { name: 'This link is not valid' })).toBeVisible();

    await page.goto(login.url);
    await expect(page.getByText('workstation')).toBeVisible();
    await checkScreen(page, 'connect');
    await button(page, 'Connect').click();
    await expect(page.getByText('return to the terminal')).toBeVisible();
    expect(await login.exitCode).toBe(0);
    expect(login.run(['spaces'])).toContain(user.space);
  } finally {
    login.stop();
  }
});
