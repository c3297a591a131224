import {
  button,
  checkScreen,
  expect,
  field,
  folderUrl,
  goTo,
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
  await expect(row(page, 'offer.txt')).toBeVisible();

  await goTo(page, 'Shared by me');
  await expect(page.getByText('Upload link')).toBeVisible();
  await checkScreen(page, 'shared-by-me');
  await button(page, 'Remove link').click();
  await button(page, 'Remove').click();
  await expect(page.getByText('Nothing is shared')).toBeVisible();
  expect((await visitor.goto(link))?.status()).toBe(404);
  await checkScreen(visitor, 'link-ended');
});
