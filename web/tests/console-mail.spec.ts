import { Api, button, checkScreen, confirm, expect, field, mailTest as test } from './fixtures.ts';

test('OAuth settings for mail outlast a later change', async ({ page, fresh, smtp }) => {
  const api = new Api(page.request, fresh);
  await api.setUp('admin');
  await api.callAdmin('PUT', '/mail', { data: { ...smtp.settings, web_url: fresh.url } });
  // No mail is sent, so no token is requested.
  const oauth = {
    token_url: `https://${smtp.settings.host}:${smtp.settings.port}/token`,
    client_id: 'files',
  };
  await page.goto('/console/mail');
  await button(page, 'Change settings').click();
  await field(page, 'Sign-in method').selectOption('oauth');
  await field(page, 'Token URL').fill(oauth.token_url);
  await field(page, 'Client ID').fill(oauth.client_id);
  await field(page, 'User name').fill('files@example.org');
  await field(page, 'Client secret').fill('a secret');
  await checkScreen(page, 'mail-oauth');
  await confirm(page, 'Save');
  await expect(page.getByText(oauth.token_url)).toBeVisible();

  await button(page, 'Change settings').click();
  await field(page, 'Sender').fill('other@example.org');
  await confirm(page, 'Save');
  expect(await (await api.callAdmin('GET', '/mail')).json()).toMatchObject({
    settings: { oauth, has_password: true, from: 'other@example.org' },
  });
});
