import type { Page } from '@playwright/test';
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
  test,
  upload,
} from './fixtures.ts';
import { iamClient } from './support/iam.ts';
import { textFile } from './support/samples.ts';
import type { Server } from './support/server.ts';

const card = (page: Page, name: string) => page.getByRole('region', { name, exact: true });

async function openAs(page: Page, server: Server, user: string, url: string) {
  await new Api(page.request, server).signIn(user);
  await page.goto(url);
  return page;
}

test('a leaver’s shares are adopted, and a guest declines one @desktop', async ({
  page,
  user,
  admin,
  server,
  otherPage,
}) => {
  const [leaver, guest, team] = [`leaver-${user.name}`, `guest-${user.name}`, `team-${user.name}`];
  await Promise.all([admin.createUser(leaver), admin.createUser(guest)]);
  await admin.callAdmin('POST', '/user-groups', { data: { name: team } });
  for (const member of [user.name, leaver])
    await admin.callAdmin('POST', `/user-groups/${team}/add-member`, { data: { user: member } });
  await admin.callAdmin('POST', '/buckets', { data: { name: team, owner: `group:${team}` } });
  const other = await otherPage();
  const api = new Api(other.request, server);
  await api.signIn(leaver);
  for (const path of ['plans', 'budget.txt']) {
    await api.put(team, path === 'plans' ? 'plans/a.txt' : path, 'text');
    await api.call('PUT', '/shares', { data: { space: team, path, user: guest, role: 'viewer' } });
  }
  await api.call('POST', '/links', { data: { space: team, path: 'plans', kind: 'download' } });
  await api.call('POST', '/uploads', { data: { space: team, path: 'film.mp4', bytes: 50_000_000 } });

  await openAs(other, server, 'admin', `/console/users?user=${leaver}`);
  await button(other, 'Disable user').click();
  await confirm(other, 'Disable');
  const given = card(other, 'Given to others');
  await expect(given.getByText('Suspended')).toHaveCount(2);
  await expect(given.getByText('Inactive')).toBeVisible();
  await button(other, 'Sign out everywhere').click();
  await confirm(other, 'Sign out');
  await expect(other.getByText('This user is signed in nowhere.')).toBeVisible();
  await checkScreen(other, 'leaver');
  await button(given, `Adopt the share of ${team}/budget.txt with ${guest}`).click();
  await confirm(other, 'Adopt');

  await page.goto(`/sharing?space=${team}`);
  await expect(page.getByText('Inactive')).toBeVisible();
  await button(page, `Adopt the share with ${guest}`).click();
  await expect(page.getByText('Suspended')).toBeHidden();
  await goTo(page, 'Storage');
  await expect(card(page, 'Unfinished uploads')).toContainText(leaver);
  await button(page, 'Cancel the upload of film.mp4').click();
  await confirm(page, 'Cancel upload');
  await expect(page.getByText('There are no unfinished uploads.')).toBeVisible();

  await openAs(other, server, guest, '/');
  const shared = other.getByRole('list', { name: 'Shared with me' });
  await shared.getByRole('link', { name: 'budget.txt' }).click();
  await choose(other, 'Share actions', 'Decline share');
  await confirm(other, 'Decline');
  await expect(shared.getByRole('link')).toHaveText([/plans/]);
});

test('links obey the rules of administrators and of the owner @phone', async ({
  page,
  user,
  server,
  request,
  otherPage,
}) => {
  await user.api.put(user.space, 'offer.txt', 'offer');
  const created = await user.api.call('POST', '/links', {
    data: { space: user.space, path: 'offer.txt', kind: 'download' },
  });
  const { url_path: url } = (await created.json()) as { url_path: string };

  const operator = await openAs(
    await otherPage(),
    server,
    'admin',
    `/console/buckets?name=${user.space}&tab=sharing`,
  );
  await expect(operator.getByText('Public: 1 link')).toBeVisible();
  await button(operator, 'Change rules').click();
  await field(operator, 'Require a password').check();
  await field(operator, 'Longest lifetime').fill('7');
  await confirm(operator, 'Save');
  await expect(operator.getByText('Public: 1 link')).toBeHidden();
  expect((await request.get(url)).status()).toBe(404);

  await page.goto(folderUrl(user.space));
  await rowAction(page, 'offer.txt', 'Share');
  await page.getByRole('tab', { name: 'Links' }).click();
  await expect(page.getByText('The link rules have ended it.')).toBeVisible();
  await button(page, 'New link').click();
  await expect(field(page, 'Expires').getByRole('option')).toHaveText(['In 7 days', 'In 1 day', 'On a date']);
  await expect(field(page, 'Password')).toHaveAttribute('required');
  await field(page, 'Password').fill(PASSWORD);
  await checkScreen(page, 'link-rules');
  await button(page, 'Create link').click();
  await expect(field(page, 'Link')).toBeVisible();
  await button(page, 'Close').click();

  await goTo(page, 'Shared by me');
  await button(page, 'Change rules').click();
  await field(page, 'Allow public links').uncheck();
  await confirm(page, 'Save');
  await expect(page.getByText('Inactive')).toHaveCount(2);
  await page.goBack();
  await rowAction(page, 'offer.txt', 'Share');
  await page.getByRole('tab', { name: 'Links' }).click();
  await expect(page.getByText('Public links are turned off for this space')).toBeVisible();
  await expect(button(page, 'New link')).toBeHidden();
});

test('IAM users and their keys are listed, disabled and signed out @desktop', async ({
  page,
  user,
  server,
  otherPage,
}) => {
  const iam = await iamClient(user.api);
  await iam({ Action: 'CreateUser', UserName: 'backup' });
  const key =
    /<AccessKeyId>(.*?)</.exec(await iam({ Action: 'CreateAccessKey', UserName: 'backup' }))?.[1] ?? '';

  const operator = await openAs(await otherPage(), server, 'admin', '/console/iam');
  await operator
    .getByRole('row')
    .filter({ hasText: user.name })
    .getByRole('link', { name: 'backup' })
    .click();
  await button(operator, `Disable ${key}`).click();
  await expect(button(operator, `Enable ${key}`)).toBeVisible();
  await button(operator, 'Disable user').click();
  await confirm(operator, 'Disable');
  await expect(operator.getByText('This IAM user is disabled.')).toBeVisible();

  await page.goto('/account');
  await expect(card(page, 'S3 keys')).toContainText('IAM user backup');
  await button(page, 'Enable backup').click();
  await expect(button(page, 'Disable backup')).toBeVisible();
  await button(page, 'Sign out everywhere').click();
  await button(page.getByRole('dialog'), 'Sign out').click();
  await expect(button(page, 'Sign in')).toBeVisible();
  await expect(iam({ Action: 'ListUsers' })).rejects.toThrow('403');
});

test('a limited user still uploads, within a quota, and the file log has it @desktop', async ({
  page,
  user,
  server,
  otherPage,
}) => {
  const operator = await openAs(await otherPage(), server, 'admin', `/console/buckets?name=${user.space}`);
  await button(operator, 'Set bucket quota').click();
  await field(operator, 'Size').fill('2');
  await confirm(operator, 'Save');
  await expect(card(operator, 'Bucket quota')).toContainText('0 B of 2 GB');
  await page.goto(folderUrl(user.space));
  await expect(page.getByText('0 B of 2 GB')).toBeVisible();
  await expect(page.getByText('This folder is empty')).toBeVisible();

  await goTo(operator, 'Limits');
  await button(operator, 'New limit').click();
  await field(operator, 'User name').fill(user.name);
  await field(operator, 'Requests per second').fill('1');
  await confirm(operator, 'Save');
  const names = ['a.txt', 'b.txt', 'c.txt'];
  await upload(
    page,
    'Files',
    names.map((name) => textFile(name, name)),
  );
  await expect(page.getByText('The server is limiting requests')).toBeVisible();
  await button(operator, `Remove the limit of ${user.name}`).click();
  await confirm(operator, 'Remove');
  for (const name of names) await expect(row(page, name)).toBeVisible();

  await operator.goto(`/console/users?user=${user.name}`);
  await button(operator, 'Change caps').click();
  await field(operator, 'Unfinished uploads').fill('25');
  await confirm(operator, 'Save');
  await expect(card(operator, 'Caps')).toContainText('0 of 25');
  await operator.getByRole('link', { name: 'Look up file access' }).click();
  await button(operator, 'Change retention').click();
  await field(operator, 'Days to keep entries').fill('120');
  await confirm(operator, 'Save');
  await expect(operator.getByText('kept for up to 120 days')).toBeVisible();
  await field(operator, 'File or folder').fill('b.txt');
  // Gateways store their entries every few seconds.
  await expect(async () => {
    await button(operator, 'Search').click();
    await expect(operator.getByRole('row')).toHaveText([/Time/, /Web app.*b\.txt.*Wrote/], { timeout: 1000 });
  }).toPass({ timeout: 20_000 });
});
