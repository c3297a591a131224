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
  notification,
  openRow,
  PASSWORD,
  row,
  rowAction,
  signIn,
  test,
  upload,
} from './fixtures.ts';
import { textFile } from './support/samples.ts';

test('an editor works in a shared folder and a shared file until the share ends @desktop', async ({
  page,
  user,
  admin,
  otherPage,
}) => {
  const bob = `bob-${user.name}`;
  await admin.createUser(bob);
  for (const path of ['team/a.txt', 'budget.txt', 'private.txt']) await user.api.put(user.space, path, path);
  for (const path of ['team', 'budget.txt'])
    await user.api.call('PUT', '/shares', { data: { space: user.space, path, user: bob, role: 'editor' } });

  const guest = await otherPage();
  await guest.goto('/');
  await signIn(guest, bob);
  await goTo(guest, 'budget.txt');
  await expect(guest.getByRole('row')).toHaveText([/budget\.txt/]);
  await checkScreen(guest, 'shared-file');
  await openRow(guest, 'budget.txt');
  await expect(guest.getByRole('region', { name: 'Preview' })).toHaveText('budget.txt');
  await button(guest, 'Close').click();

  await goTo(guest, 'team');
  await expect(row(guest, 'a.txt')).toBeVisible();
  await upload(guest, 'Files', textFile('b.txt', 'from bob'));
  await expect(row(guest, 'b.txt')).toBeVisible();
  expect(await user.api.read(user.space, 'team/b.txt')).toBe('from bob');

  await page.goto(folderUrl(user.space));
  await goTo(page, 'Shared by me');
  const share = page.getByRole('listitem').filter({ hasText: `${user.space}/team` });
  await button(share, `Remove ${bob}`).click();
  await expect(share).toBeHidden();
  await guest.reload();
  await expect(guest.getByRole('heading', { name: 'File or folder not found' })).toBeVisible();
});

test('an upload link with a password takes files until it is removed @phone', async ({
  page,
  user,
  otherPage,
}) => {
  await user.api.put(user.space, 'inbox/secret.txt', 'secret');
  await page.goto(folderUrl(user.space));
  await rowAction(page, 'inbox', 'Share');
  await page.getByRole('tab', { name: 'Links' }).click();
  await field(page, 'Access').selectOption('Upload only');
  await field(page, 'Expires').selectOption('In 7 days');
  await field(page, 'Password').fill(PASSWORD);
  await checkScreen(page, 'new-link');
  await button(page, 'Create link').click();
  const link = await field(page, 'Link').inputValue();
  await button(page, 'Close').click();

  const visitor = await otherPage();
  await visitor.goto(link);
  await visitor.getByLabel('Password').fill(PASSWORD);
  await checkScreen(visitor, 'link-password');
  await visitor.keyboard.press('Enter');
  await expect(visitor.getByRole('button', { name: 'Choose files' })).toBeVisible();
  await visitor.locator('input[type=file]').first().setInputFiles(textFile('offer.txt', 'offer'));
  await visitor.getByLabel('Your name').fill('A supplier');
  await checkScreen(visitor, 'link-upload');
  await expect(visitor.getByText('secret.txt')).toBeHidden();
  await visitor.getByRole('button', { name: /^Upload/ }).click();
  await openRow(page, 'inbox');
  await rowAction(page, 'offer.txt', 'Details');
  await expect(page.getByText('“A supplier” (unverified name)')).toBeVisible();
  await expect(page.getByText('Anyone with a link')).toBeHidden();
  await checkScreen(page, 'details-sender');
  await button(page, 'Close').click();

  await goTo(page, 'Shared by me');
  await expect(page.getByText('Upload link')).toBeVisible();
  await checkScreen(page, 'shared-by-me');
  await button(page, 'Remove link').click();
  await button(page, 'Remove').click();
  await expect(page.getByText('Nothing is shared')).toBeVisible();
  expect((await visitor.goto(link))?.status()).toBe(404);
  await checkScreen(visitor, 'link-ended');
});

test('the dialog of a file shows inherited access, and changes only that file', async ({
  page,
  user,
  admin,
}) => {
  const { api, space } = user;
  const bob = `bob-${user.name}`;
  await admin.createUser(bob);
  await api.put(space, 'office/lunch.txt', 'soup');
  await api.createLink(space, 'office');
  const dialog = page.getByRole('dialog');

  await page.goto(folderUrl(space, 'office'));
  await expect(row(page, 'lunch.txt').getByLabel('In a folder with a public link')).toBeVisible();
  await rowAction(page, 'lunch.txt', 'Share');
  await expect(dialog.getByText('Through a link to “office”')).toBeVisible();
  await expect(dialog.getByText('Not shared with anyone')).toBeHidden();
  await page.getByRole('tab', { name: 'Links' }).click();
  await expect(dialog.getByRole('list', { name: 'Links' })).toContainText('Through a link to “office”');

  await api.call('PUT', '/shares', { data: { space, path: 'office', user: bob, role: 'viewer' } });
  await page.reload();
  await rowAction(page, 'lunch.txt', 'Share');
  await expect(dialog.getByText('Has access to all of “office”')).toBeVisible();
  await expect(field(dialog, `Role of ${bob}`)).toBeHidden();
  await checkScreen(page, 'share-inherited');
  await button(dialog, `Allow editing this file ${bob}`).click();
  await expect(field(dialog, `Role of ${bob}`)).toHaveValue('editor');
  const shares = await api.call('GET', '/shares', { params: { space } });
  expect(await shares.json()).toMatchObject([
    { path: 'office', role: 'viewer' },
    { path: 'office/lunch.txt', role: 'editor' },
  ]);
});

test('a manager changes the members of a team space, and adopts the link of one who left', async ({
  page,
  user,
  admin,
  server,
  otherPage,
}) => {
  const [bob, group, space] = [`bob-${user.name}`, `design-${user.name}`, `drawings-${user.name}`];
  await admin.createUser(bob);
  await admin.callAdmin('POST', '/user-groups', { data: { name: group } });
  await admin.callAdmin('POST', `/user-groups/${group}/add-member`, { data: { user: user.name } });
  await admin.callAdmin('POST', '/buckets', { data: { name: space, owner: `group:${group}` } });
  await user.api.put(space, 'plan.txt', 'plan');
  const member = await otherPage();
  const memberApi = new Api(member.request, server);
  await memberApi.signIn(bob);

  await page.goto(folderUrl(space));
  await choose(page, 'Folder actions', 'Share');
  await expect(page.getByRole('listitem').filter({ hasText: `${group} group` })).toContainText('Manager');
  await checkScreen(page, 'share-team');
  await button(page, 'Members').click();
  await field(page, 'Role').selectOption('Manager');
  await field(page, 'Add people or groups').fill(bob);
  await page.getByRole('option', { name: bob }).click();
  await button(page, 'Add').click();
  await expect(field(page, `Role of ${bob}`)).toHaveValue('manager');
  await expect(button(page, `Remove ${group} group`)).toBeDisabled();
  await checkScreen(page, 'members');
  const link = await memberApi.createLink(space, 'plan.txt');
  await field(page, `Role of ${bob}`).selectOption('Viewer');
  await expect.poll(async () => (await member.request.get(server.url + link)).status()).toBe(404);

  await member.goto(folderUrl(space));
  await expect(member.getByText('View only')).toBeVisible();
  await expect(button(member, 'Upload')).toBeHidden();
  await choose(member, 'Folder actions', 'Members');
  await expect(member.getByRole('list', { name: 'Members' })).toContainText('Viewer');
  await expect(member.getByRole('combobox')).toHaveCount(0);
  await checkScreen(member, 'members-viewer');
  await button(member, 'Leave').click();
  await button(member.getByRole('dialog', { name: /^Leave/ }), 'Leave').click();
  await expect(member.getByRole('heading', { level: 1 })).toHaveText('My files');

  await page.reload();
  await goTo(page, 'Shared by me');
  await expect(button(page, 'Adopt')).toBeVisible();
  await checkScreen(page, 'link-adoptable');
  await button(page, 'Adopt').click();
  await expect(page.getByText(`It keeps its address, which ${bob} knows.`)).toBeVisible();
  await confirm(page, 'Adopt');
  expect((await member.goto(link))?.status()).toBe(200);
});

test('the follower of a folder hears of new files @desktop', async ({ page, user, admin }) => {
  const space = await admin.createSpace(`news-${user.name}`);
  await admin.call('PUT', '/shares', { data: { space, path: '', user: user.name, role: 'viewer' } });
  await page.goto('/');
  await goTo(page, space);
  await expect(page.getByText('View only')).toBeVisible();
  await choose(page, 'Folder actions', 'Follow');
  await expect(page.getByText('You will be notified')).toBeVisible();
  await user.api.call('POST', '/notifications/read', { data: {} });
  await page.reload();
  await admin.put(space, 'minutes.txt', 'minutes');
  await (await notification(page, `1 new file in “${space}”.`)).click();
  await choose(page, 'Folder actions', 'Stop following');
  await expect(page.getByText('You no longer follow')).toBeVisible();
});
