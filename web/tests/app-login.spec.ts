import type { APIRequestContext } from '@playwright/test';
import { encode } from 'uqr';
import { button, checkScreen, expect, field, PASSWORD, signIn, test } from './fixtures.ts';
import { startAppLogin } from './support/app-login.ts';
import { oneTimeCode } from './support/totp.ts';

async function statusAs(app: APIRequestContext, user: string, password: string) {
  const Authorization = `Basic ${Buffer.from(`${user}:${password}`).toString('base64')}`;
  return (await app.get('/ocs/v2.php/cloud/user', { headers: { Authorization } })).status();
}

test('an app signs in through the browser, once @phone', async ({ user, server, page, context, request }) => {
  const { login, poll } = await startAppLogin(request, server.url, '<b>Pixel</b> (Android)');
  const begun = await user.api.call('POST', '/account/two-step', { data: { password: PASSWORD } });
  const { secret } = (await begun.json()) as { secret: string };
  await user.api.call('POST', '/account/two-step/confirm', { data: { code: oneTimeCode(secret) } });
  await context.clearCookies();
  const response = await page.goto(login);
  expect(response?.headers()['content-security-policy']).toContain("frame-ancestors 'none'");
  await signIn(page, user.name);
  await field(page, '6-digit code').fill(oneTimeCode(secret, 1));
  await button(page, 'Verify').click();
  for (const text of ['<b>Pixel</b> (Android)', `Signs in as ${user.name}`, 'From the address 127.0.0.1'])
    await expect(page.getByText(text)).toBeVisible();
  await checkScreen(page, 'app-approval');
  await button(page, 'Cancel').click();
  await expect(page.getByRole('heading', { name: 'App not connected' })).toBeVisible();
  expect((await poll()).status()).toBe(404);

  await page.reload();
  await button(page, 'Approve').click();
  await expect(page.getByText('You can close this page and return to the app')).toBeVisible();
  const granted = (await (await poll()).json()) as { loginName: string; appPassword: string };
  expect(await statusAs(request, granted.loginName, granted.appPassword)).toBe(200);
  await page.reload();
  await expect(page.getByRole('heading', { name: 'This link is not valid' })).toBeVisible();
  await page.goto('/account');
  await expect(button(page, 'Revoke <b>Pixel</b> (Android)')).toBeVisible();
});

test('the Account page shows a QR code for phones @desktop', async ({ user, server, page, request }) => {
  await page.goto('/account?tab=apps');
  await expect(field(page, 'Address for the app')).toHaveValue(server.url);
  await button(page, 'Create a QR code').click();
  const created = page.waitForResponse('**/account/app-passwords');
  await button(page, 'Create').click();
  const { password } = (await (await created).json()) as { password: string };
  expect(await statusAs(request, user.name, password)).toBe(200);

  const text = `nc://login/user:${user.name}&password:${password}&server:${server.url}`;
  const { data } = encode(text, { ecc: 'M', border: 4 });
  const squares = data.flatMap((row, y) => row.map((isDark, x) => (isDark ? `M${x} ${y}h1v1h-1z` : '')));
  const code = page.getByRole('img', { name: 'QR code for the app' });
  await expect(code.locator('path')).toHaveAttribute('d', squares.join(''));
  await checkScreen(page, 'app-qr-code');

  const account = (await (await user.api.call('GET', '/account')).json()) as object;
  await page.route('**/v1/account', (route) =>
    route.fulfill({ json: { ...account, nextcloud_apps: false } }),
  );
  await page.reload();
  await expect(field(page, 'WebDAV address')).toBeVisible();
  await expect(field(page, 'Address for the app')).toBeHidden();
});
