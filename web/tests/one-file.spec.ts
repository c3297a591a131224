import {
  button,
  checkScreen,
  confirm,
  expect,
  field,
  folderUrl,
  openRow,
  row,
  rowAction,
  signIn,
  test,
} from './fixtures.ts';

test('an address opens the same file for a guest, after a rename and a restore @desktop', async ({
  page,
  user,
  admin,
  otherPage,
}) => {
  const { space, api } = user;
  const bob = `bob-${user.name}`;
  await admin.createUser(bob);
  await api.put(space, 'team/plan.txt', 'Monday');
  await api.call('PUT', '/shares', { data: { space, path: 'team', user: bob, role: 'viewer' } });
  await page.goto(folderUrl(space, 'team'));
  await expect(page).toHaveURL(/&id=\d+$/);
  await openRow(page, 'plan.txt');
  const address = page.url();
  await page.context().grantPermissions(['clipboard-read', 'clipboard-write']);
  await button(page, 'Copy link').click();
  await expect(page.getByText('Link copied.')).toBeVisible();
  const short = await page.evaluate(() => navigator.clipboard.readText());
  expect(short).toMatch(/\/files\?id=\d+$/);
  await checkScreen(page, 'copy-address');

  await api.call('POST', '/files/move', { data: { space, from: 'team', to: 'crew' } });
  await expect(page).toHaveURL(/path=crew&preview=plan/);
  const guest = await otherPage();
  const preview = guest.getByRole('region', { name: 'Preview' });
  await guest.goto(address);
  await signIn(guest, bob);
  await expect(preview).toHaveText('Monday');

  await page.goto(folderUrl(space));
  await rowAction(page, 'crew', 'Delete');
  await expect(page.getByRole('dialog')).toContainText('This suspends 1 share');
  await confirm(page, 'Delete');
  await guest.goto(short);
  await expect(guest.getByRole('heading', { name: 'File or folder not found' })).toBeVisible();
  await page.keyboard.press('Control+z');
  await expect(row(page, 'crew')).toBeVisible();
  await guest.reload();
  await expect(preview).toHaveText('Monday');
});

test('folders show totals, and a lock stops a rename until it is broken', async ({ page, user, request }) => {
  const { space, api, name } = user;
  for (const path of ['budget.txt', 'work/a.txt', 'work/old/b.txt']) await api.put(space, path, 'text');
  const created = await api.call('POST', '/account/app-passwords', { data: { name: 'office' } });
  const { password } = (await created.json()) as { password: string };
  await request.fetch(`/dav/${space}/budget.txt`, {
    method: 'LOCK',
    headers: { Authorization: `Basic ${btoa(`${name}:${password}`)}` },
    data: '<lockinfo xmlns="DAV:"><lockscope><exclusive/></lockscope><locktype><write/></locktype></lockinfo>',
    failOnStatusCode: true,
  });
  await page.goto(folderUrl(space));
  await expect(row(page, 'work')).toContainText('3 items8 B');
  await api.put(space, 'work/old/c.txt', 'text');
  await expect(row(page, 'work')).toContainText('4 items12 B');
  await checkScreen(page, 'totals-and-lock');

  const rename = async () => {
    await rowAction(page, 'budget.txt', 'Rename');
    await field(page, 'Name').fill('costs.txt');
    await button(page, 'Rename').click();
  };
  await rename();
  await expect(page.getByRole('alert')).toContainText(`is locked by ${name}`);
  await button(page, 'Cancel').click();
  await page.getByText(`Locked by ${name}`).click();
  await checkScreen(page, 'lock');
  await confirm(page, 'Break lock');
  await rename();
  await expect(row(page, 'costs.txt')).toBeVisible();
  await button(page, 'Undo').click();
  await expect(row(page, 'budget.txt')).toBeVisible();
});

test('an administrator renames a space and reserves purging @desktop', async ({ page, user, otherPage }) => {
  await user.api.put(user.space, 'a.txt', 'text');
  await user.api.call('POST', '/files/delete', { data: { space: user.space, paths: ['a.txt'] } });
  const operator = await otherPage();
  await operator.goto(`/console/buckets?name=${user.space}`);
  await signIn(operator, 'admin');
  await button(operator, 'Rename').click();
  await field(operator, 'Display name').fill('Contracts 2030');
  await confirm(operator, 'Save');
  await operator.getByRole('tab', { name: 'Protection' }).click();
  await field(operator, 'Reserve for administrators').click();
  await expect(field(operator, 'Reserve for administrators')).toBeChecked();
  await checkScreen(operator, 'purge-policy');

  await page.goto(`/trash?space=${user.space}`);
  await expect(page.getByText('folders in Contracts 2030')).toBeVisible();
  await expect(page.getByText('Only administrators can delete permanently')).toBeVisible();
  await expect(page.getByRole('main').getByRole('button')).toHaveText(['Restore']);
});
