import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  button,
  checkScreen,
  choose,
  choosePassword,
  confirm,
  expect,
  field,
  folderUrl,
  goTo,
  PASSWORD,
  sidebar,
  signIn,
  test,
} from './fixtures.ts';

const NEW_PASSWORD = 'another long password';

test('app passwords, S3 keys and devices are created and revoked @phone', async ({
  page,
  user,
  server,
  request,
}) => {
  server.hf(user.name);
  await page.goto(folderUrl(user.space));
  await choose(page, /^Account menu/, 'Account');
  await expect(button(page, 'Revoke laptop')).toBeVisible();
  await checkScreen(page, 'account');

  await button(page, 'Pair a device').click();
  await expect(field(page, 'Command')).toHaveValue(new RegExp(`hf login .* --user ${user.name}`));
  await checkScreen(page, 'pair');
  await button(page, 'Done').click();

  await button(page, 'New S3 key').click();
  const key = await field(page, 'Access key').inputValue();
  await expect(field(page, 'Secret key')).not.toBeEmpty();
  await button(page, 'Done').click();

  await button(page, 'New app password').click();
  await field(page, 'Name').fill('Tablet');
  await button(page, 'Create').click();
  const password = await field(page, 'App password').inputValue();
  await checkScreen(page, 'app-password');
  await button(page, 'Done').click();
  const headers = { Authorization: `Basic ${btoa(`${user.name}:${password}`)}` };
  const status = async () => (await request.get('/api/v1/spaces', { headers })).status();
  expect(await status()).toBe(200);

  for (const name of ['laptop', key, 'Tablet']) {
    await button(page, `Revoke ${name}`).click();
    await button(page, 'Revoke').click();
    await expect(page.getByRole('dialog')).toBeHidden();
    await expect(button(page, `Revoke ${name}`)).toBeHidden();
  }
  expect(await status()).toBe(401);
});

test('the installers on the server are offered by system @desktop', async ({ page, user, server, admin }) => {
  await admin.callAdmin('PATCH', `/users/${user.name}`, { data: { role: 'administrator' } });
  await page.goto('/account?tab=apps');
  await expect(page.getByText('To offer installers here')).toBeVisible();

  const folder = join(server.directory, 'data', 'client-packages');
  await mkdir(folder, { recursive: true });
  for (const name of ['hf-setup.exe', 'hf_1.deb', 'read me #1.txt'])
    await writeFile(join(folder, name), name);
  await page.reload();
  await expect(page.getByRole('definition')).toContainText([
    'hf-setup.exe',
    'hf_1.deb',
    '',
    'read me #1.txt',
  ]);
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('link', { name: 'read me #1.txt' }).click(),
  ]);
  expect(await readFile(await download.path(), 'utf8')).toBe('read me #1.txt');
});

test('change the password, sign out and sign in @desktop', async ({ page, user }) => {
  await page.goto('/account');
  await button(page, 'Change password').click();
  await field(page, 'Current password').fill(PASSWORD);
  await field(page, 'New password').fill(NEW_PASSWORD);
  await field(page, 'Repeat the new password').fill(NEW_PASSWORD);
  await checkScreen(page, 'change-password');
  await page.keyboard.press('Enter');
  await expect(page.getByText('Your password is changed')).toBeVisible();

  await choose(page, /^Account menu/, 'Sign out');
  await signIn(page, user.name);
  await expect(page.getByRole('alert')).toBeVisible();
  await checkScreen(page, 'sign-in');
  await signIn(page, user.name, NEW_PASSWORD);
  await expect(page.getByRole('link', { name: user.space })).toBeVisible();
});

test('an administrator disables a user and resets their password @desktop', async ({
  page,
  user,
  otherPage,
}) => {
  const admin = await otherPage();
  await admin.goto(`/console/users?user=${user.name}`);
  await signIn(admin, 'admin');
  await button(admin, 'Disable user').click();
  await confirm(admin, 'Disable');
  await expect(admin.getByText('This user is disabled')).toBeVisible();
  await page.goto('/');
  await expect(button(page, 'Sign in')).toBeVisible();

  await button(admin, 'Enable user').click();
  await expect(admin.getByText('This user is disabled')).toBeHidden();
  await button(admin, 'Password reset link').click();
  await page.goto(await field(admin, 'Link').inputValue());
  await choosePassword(page, NEW_PASSWORD);
  await expect(page.getByRole('link', { name: user.space })).toBeVisible();
  await expect(page.getByRole('link', { name: /console/i })).toBeHidden();
});

test('the drawer navigates, and the chosen theme lasts @phone', async ({ page, user }) => {
  await page.goto(folderUrl(user.space));
  await expect((await sidebar(page)).getByRole('link', { name: 'Trash' })).toBeVisible();
  await checkScreen(page, 'drawer');
  await button(page, 'Close navigation').click();
  await goTo(page, 'Offline files');
  await expect(page.getByRole('heading', { name: 'No offline files' })).toBeVisible();
  await page.getByRole('button', { name: 'Account menu' }).click();
  await checkScreen(page, 'account-menu');
  await page.getByRole('menuitemradio', { name: 'Dark' }).click();
  await page.reload();
  await expect(page.locator('html')).toHaveCSS('color-scheme', 'dark');
});
