import { readFile } from 'node:fs/promises';
import {
  button,
  checkScreen,
  choose,
  field,
  expect,
  folderUrl,
  openRow,
  row,
  rowAction,
  test,
} from './fixtures.ts';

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
  await page.keyboard.press('Control+z');
  await expect(row(page, 'z.txt')).toBeVisible();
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

test('back and forward keep names that look like escapes @desktop', async ({ page, user }) => {
  const [folder, file] = ['%41 %2F%25 #1?a+b 日本', '%2520 c+d#e?.txt'];
  await user.api.put(user.space, `${folder}/${file}`, 'the content');
  const preview = page.getByRole('dialog');
  await page.goto(folderUrl(user.space));
  await openRow(page, folder);
  await openRow(page, file);
  await expect(preview).toContainText('the content');
  await page.reload();
  await expect(preview).toContainText('the content');

  await page.goBack();
  await expect(preview).toBeHidden();
  await expect(row(page, file)).toBeVisible();
  await page.goForward();
  await expect(preview).toContainText('the content');
  // Closing the preview goes back, so one more step leaves the folder.
  await page.keyboard.press('Escape');
  await expect(preview).toBeHidden();
  await page.goBack();
  await expect(row(page, folder)).toBeVisible();
});

test('a conflicted copy replaces its original @desktop', async ({ page, user }) => {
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

test('create a folder, copy and move into it, and download it', async ({ page, user }) => {
  await user.api.put(user.space, 'a.txt', 'first');
  await page.goto(folderUrl(user.space));
  await button(page, 'New folder').click();
  await field(page, 'Name').fill('a.txt');
  await button(page, 'Create').click();
  await expect(page.getByRole('dialog').getByRole('alert')).toBeVisible();
  await checkScreen(page, 'new-folder');
  await field(page, 'Name').fill('Archive');
  await button(page, 'Create').click();
  await expect(row(page, 'Archive')).toBeVisible();

  await button(row(page, 'a.txt'), 'Actions').click();
  await expect(page.getByRole('menuitem', { name: 'Copy', exact: true })).toBeVisible();
  await checkScreen(page, 'row-menu');
  await page.getByRole('menuitem', { name: 'Copy', exact: true }).click();
  await button(page, 'Archive').click();
  await checkScreen(page, 'copy');
  await button(page, 'Copy here').click();
  await expect(page.getByText('Copied “a.txt” to “Archive”')).toBeVisible();

  await rowAction(page, 'a.txt', 'Move');
  await button(page, 'Archive').click();
  await button(page, 'Move here').click();
  await button(page, 'Keep both').click();
  await expect(row(page, 'a.txt')).toBeHidden();
  expect(await user.api.read(user.space, 'Archive/a (2).txt')).toBe('first');

  await row(page, 'Archive').locator('[data-part=check]').click();
  await expect(page.getByText('1 selected')).toBeVisible();
  await checkScreen(page, 'selection');
  const [download] = await Promise.all([page.waitForEvent('download'), button(page, 'Download').click()]);
  expect(download.suggestedFilename()).toBe('Archive.zip');
  expect(await readFile(await download.path(), 'latin1')).toMatch(/^PK[^]*a \(2\)\.txt/);
});

test('search finds names in subfolders @phone', async ({ page, user }) => {
  for (const path of ['work/Notes.txt', 'work/plan.txt', 'notebooks/a.txt'])
    await user.api.put(user.space, path, path);
  await page.goto(folderUrl(user.space));
  const search = async (text: string) => {
    await page.getByRole('searchbox').fill(text);
    await page.keyboard.press('Enter');
  };
  await search('absent');
  await expect(page.getByRole('heading', { name: 'No matches' })).toBeVisible();
  // The index follows a moment after the files are saved.
  await expect(async () => {
    await search('note');
    await expect(page.getByText('3 results')).toBeVisible({ timeout: 1000 });
  }).toPass({ timeout: 30_000 });
  // Its text has the word "notebooks".
  await expect(page.getByRole('listitem').filter({ hasText: 'Near match' })).toHaveAccessibleName('a.txt');
  await checkScreen(page, 'search');
  await page.getByRole('link', { name: /Notes\.txt/ }).click();
  await expect(page.getByRole('region', { name: 'Preview' })).toHaveText('work/Notes.txt');
});

test('missing pages and a lost server say what happened @desktop', async ({ page, user }) => {
  const heading = (name: string) => page.getByRole('heading', { name });
  await page.goto('/nowhere');
  await expect(heading('Page not found')).toBeVisible();
  await page.goto(folderUrl('no-such-space'));
  await expect(heading('Space not found')).toBeVisible();
  await page.goto(folderUrl(user.space, 'gone'));
  await expect(heading('Folder not found')).toBeVisible();
  await checkScreen(page, 'not-found');

  await page.context().setOffline(true);
  await page.getByRole('link', { name: `Go to ${user.space}` }).click();
  await expect(heading('No connection')).toBeVisible();
  await checkScreen(page, 'no-connection');
  await page.context().setOffline(false);
  await expect(heading('This folder is empty')).toBeVisible();
});

test('remove a space, and create and rename another @desktop', async ({ page, user }) => {
  await page.goto(folderUrl(user.space));
  await choose(page, 'Folder actions', 'Remove space');
  await checkScreen(page, 'remove-space');
  await button(page, 'Remove space').click();
  await expect(page.getByRole('link', { name: user.space })).toBeHidden();
  await button(page, 'New space').click();
  await field(page, 'Name').fill('Summer Photos');
  await field(page, 'Short name (optional)').fill('Not Valid');
  await button(page, 'Create').click();
  await expect(page.getByRole('dialog').getByRole('alert')).toBeVisible();
  await checkScreen(page, 'new-space');
  await field(page, 'Short name (optional)').clear();
  await button(page, 'Create').click();
  await expect(page.getByRole('heading', { name: 'Summer Photos' })).toBeVisible();
  await choose(page, 'Folder actions', 'Rename space');
  await field(page, 'Name').fill('All Photos');
  await button(page, 'Rename').click();
  await expect(page.getByRole('heading', { name: 'All Photos' })).toBeVisible();
  await expect(page.getByRole('list', { name: 'Spaces' }).getByRole('link')).toContainText([
    'My files',
    'All Photos',
  ]);
  await expect(page).toHaveURL(/space=summer-photos/);
});

test('a move to another space warns of a link, and Undo brings the link back', async ({ page, user }) => {
  const other = await user.api.createSpace(`${user.space}-archive`);
  await user.api.put(user.space, 'Tender/offer.txt', 'draft');
  const link = await user.api.createLink(user.space, 'Tender/offer.txt');
  await page.goto(folderUrl(user.space));
  await rowAction(page, 'Tender', 'Move');
  await field(page.getByRole('dialog'), 'Space').selectOption(other);
  await expect(page.getByText('This stops 1 link.')).toBeVisible();
  await checkScreen(page, 'move-to-space');
  await button(page, 'Move here').click();
  await expect(row(page, 'Tender')).toBeHidden();
  await button(page, 'Undo').click();
  await expect(row(page, 'Tender')).toBeVisible();
  await expect(await page.request.get(link)).toBeOK();
});
