import { checkScreen, expect, folderUrl, openRow, row, rowAction, test } from './fixtures.ts';

test('rename, move, delete and undo with keyboard and mouse @desktop', async ({ page, user }) => {
  for (const path of ['a.txt', 'b.txt', 'inbox/c.txt']) await user.api.put(user.space, path, path);
  await page.goto(folderUrl(user.space));
  await page.getByRole('grid').press('End');
  await page.keyboard.press('F2');
  await page.getByRole('textbox', { name: 'Name' }).fill('z.txt');
  await page.keyboard.press('Enter');
  await expect(row(page, 'z.txt')).toBeVisible();
  await expect(page.getByRole('grid')).toBeFocused();

  await page.keyboard.press('Shift+ArrowUp');
  await page.keyboard.press('Delete');
  await expect(page.getByText('Deleted 2 items')).toBeVisible();
  await expect(page.getByRole('row')).toHaveCount(1);
  await page.keyboard.press('Control+z');
  await expect(page.getByRole('row')).toHaveCount(3);

  await row(page, 'z.txt').dragTo(row(page, 'inbox'));
  await expect(row(page, 'z.txt')).toBeHidden();
  expect(await user.api.read(user.space, 'inbox/z.txt')).toBe('b.txt');
});

test('hostile names stay text and survive a reload', async ({ page, user }) => {
  const folder = '100% #1 ?a=b&c + ünï 日本';
  const names = ['<img src=x onerror=alert(1)>.txt', '%2F%.txt', `${'W'.repeat(240)}.txt`];
  for (const name of names) await user.api.put(user.space, `${folder}/${name}`, 'text');
  await page.goto(folderUrl(user.space));
  await openRow(page, folder);
  await page.reload();
  for (const name of names) await expect(row(page, name)).toContainText(name);
  await checkScreen(page, 'hostile-names');
});

test('a conflicted copy replaces its original', async ({ page, user }) => {
  const copy = 'plan (conflicted copy, laptop, 2026-11-23) 2.txt';
  await user.api.put(user.space, 'plan.txt', 'first');
  await user.api.put(user.space, copy, 'second');
  await page.goto(folderUrl(user.space));
  await rowAction(page, copy, 'Resolve conflict');
  await expect(page.getByRole('button', { name: 'Keep the original' })).toBeVisible();
  await checkScreen(page, 'conflict');
  await page.getByRole('button', { name: 'Keep this copy' }).click();
  await expect(page.getByRole('row')).toHaveCount(1);
  expect(await user.api.read(user.space, 'plan.txt')).toBe('second');
});

test('a file saved through hf appears, and search finds it', async ({ page, user, server }) => {
  await page.goto(folderUrl(user.space));
  await expect(page.getByText('This folder is empty')).toBeVisible();
  server.hf(user.name)(['cp', '-', `${user.space}:notes.txt`], 'text');
  await expect(row(page, 'notes.txt')).toBeVisible();
  await page.getByRole('searchbox').fill('note');
  await page.keyboard.press('Enter');
  await expect(page.getByRole('link', { name: /notes\.txt/ })).toBeVisible();
  await checkScreen(page, 'search');
});
