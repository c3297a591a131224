import { button, checkScreen, choose, expect, field, folderUrl, openRow, test, viewer } from './fixtures.ts';

test('the viewer renames, moves and deletes its file, and goes on @phone', async ({ page, user }) => {
  const { api, space } = user;
  for (const name of ['a', 'b', 'c', 'old/z']) await api.put(space, `${name}.txt`, `text ${name}`);
  await api.createLink(space, 'c.txt');
  await page.goto(folderUrl(space));
  await openRow(page, 'a.txt');

  await choose(page, 'More actions', 'Rename');
  await field(page, 'Name').fill('a2.txt');
  await button(page, 'Rename').click();
  await expect(page).toHaveURL(/preview=a2\.txt/);
  await expect(viewer(page)).toHaveText('text a');

  await choose(page, 'More actions', 'Delete');
  await expect(viewer(page)).toHaveText('text b');
  await checkScreen(page, 'viewer-deleted');
  await button(page.locator('.toast', { hasText: 'Deleted' }), 'Undo').click();
  await expect(button(page, 'Previous file')).toBeEnabled();

  await choose(page, 'More actions', 'Move');
  await button(page, 'old').click();
  await button(page, 'Move here').click();
  await expect(viewer(page)).toHaveText('text c');
  expect(await api.read(space, 'old/b.txt')).toBe('text b');

  // The link makes it ask first. The last file is followed by the one before it.
  await choose(page, 'More actions', 'Delete');
  await button(page, 'Delete').click();
  await expect(viewer(page)).toHaveText('text a');
  await choose(page, 'More actions', 'Delete');
  await expect(page.getByRole('dialog')).toBeHidden();
  await expect(page.getByRole('row')).toHaveText([/^old/]);
});
