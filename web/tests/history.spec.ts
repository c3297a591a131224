import {
  button,
  checkScreen,
  choose,
  confirm,
  expect,
  field,
  folderUrl,
  goTo,
  row,
  rowAction,
  test,
} from './fixtures.ts';

test('deleted files come back from the trash, and activity lists it all @phone', async ({ page, user }) => {
  for (const path of ['a.txt', 'old/b.txt', 'old/c.txt']) await user.api.put(user.space, path, path);
  await page.goto(folderUrl(user.space));
  await rowAction(page, 'old', 'Delete');
  await button(page, 'Undo').click();
  await expect(page.getByText('Restored “old”')).toBeVisible();
  expect(await user.api.read(user.space, 'old/b.txt')).toBe('old/b.txt');

  await user.api.call('POST', '/files/delete', { data: { space: user.space, paths: ['a.txt', 'old'] } });
  await page.goto(`/trash?space=${user.space}`);
  await expect(page.getByRole('list', { name: 'Deleted files' })).toContainText(
    `2 files · 18 B · Deleted by ${user.name}`,
  );
  await checkScreen(page, 'trash');
  await button(page, 'Restore old').click();
  await expect(page.getByText('Restored “old”')).toBeVisible();
  expect(await user.api.read(user.space, 'old/c.txt')).toBe('old/c.txt');

  await goTo(page, 'Activity');
  await expect(
    page.getByRole('listitem').filter({ hasText: 'Folder restored · 2 files' }).first(),
  ).toContainText(user.name);
  await expect(page.getByRole('listitem').filter({ hasText: /a\.txt.*Deleted/ })).toBeVisible();
  await checkScreen(page, 'activity');

  await goTo(page, 'Trash');
  await user.api.call('POST', '/files/delete', { data: { space: user.space, paths: ['old'] } });
  await page.getByRole('button', { name: /^old/ }).click();
  await button(page, 'Restore b.txt').click();
  await expect(page.getByText('Restored 1 file')).toBeVisible();
  await button(page, 'Back').click();
  await button(page, 'Delete c.txt permanently').click();
  await confirm(page, 'Delete permanently');
  await expect(page.getByRole('list', { name: 'Deleted files' }).getByRole('listitem')).toHaveText([
    /a\.txt/,
  ]);
  await button(page, 'Empty trash').click();
  await button(page, 'Delete permanently').click();
  await expect(page.getByRole('heading', { name: 'The trash is empty' })).toBeVisible();
});

test('a folder goes back to an earlier time @desktop', async ({ page, user }) => {
  await user.api.put(user.space, 'plan.txt', 'first');
  // The field takes whole seconds, so the later changes wait for the next one.
  const time = new Date(Math.ceil(Date.now() / 1000) * 1000);
  await page.goto(folderUrl(user.space));
  await expect.poll(() => Date.now()).toBeGreaterThan(time.getTime());
  await user.api.put(user.space, 'plan.txt', 'second');
  await user.api.put(user.space, 'later.txt', 'later');
  await expect(row(page, 'later.txt')).toBeVisible();

  await choose(page, 'Folder actions', 'Restore to earlier time');
  const local = new Date(time.getTime() - time.getTimezoneOffset() * 60_000).toISOString();
  await field(page, 'Date and time').fill(local.slice(0, 19).replace(/:00$/, ''));
  await checkScreen(page, 'rewind');
  await button(page, 'Restore').click();
  await expect(page.getByRole('main')).toContainText('1 file restored.1 newer file moved to the trash.');
  await page.getByRole('link', { name: 'Go to your files' }).click();
  await expect(row(page, 'plan.txt')).toBeVisible();
  await expect(row(page, 'later.txt')).toBeHidden();
  expect(await user.api.read(user.space, 'plan.txt')).toBe('first');
});

test.describe(() => {
  test.use({ serviceWorkers: 'block' });

  test('an incomplete restore says what is missing @desktop', async ({ page, user }) => {
    const json = {
      files: 3,
      removed: 0,
      names: 1,
      complete: false,
      failed: 1,
      failures: [{ path: 'a.txt', reason: 'pruned' }],
      renames_incomplete: true,
    };
    await page.route('**/api/v1/rewind', (route) => route.fulfill({ json }));
    await page.goto(folderUrl(user.space));
    await choose(page, 'Folder actions', 'Restore to earlier time');
    await button(page, '1 week ago').click();
    await button(page, 'Restore').click();
    for (const text of ['The restore is incomplete', 'a.txtThe version of that time', 'history of renames'])
      await expect(page.getByRole('main')).toContainText(text);
    await checkScreen(page, 'rewind-report');
  });
});

test('an earlier version can be opened and named @desktop', async ({ page, user }) => {
  for (const text of ['first', 'second']) await user.api.put(user.space, 'plan.txt', text);
  await page.goto(folderUrl(user.space));
  await rowAction(page, 'plan.txt', 'Version history');
  const oldest = page.getByRole('list', { name: 'Versions' }).getByRole('listitem').nth(1);
  const act = async (name: string) => {
    await oldest.getByRole('button', { name: 'Actions' }).click();
    await page.getByRole('menuitem', { name }).click();
  };
  await act('Name this version');
  await field(page, 'Name').fill('Draft');
  await checkScreen(page, 'name-version');
  await button(page, 'Save').click();
  await expect(oldest).toContainText('Draft');
  await act('Open');
  await expect(page.getByRole('region', { name: 'Preview' })).toHaveText('first');
});
