import { Api, button, checkScreen, confirm, expect, field, freshTest as test, goTo } from './fixtures.ts';

// A rebuild would disturb other tests, so this one has its own server.
test('the console shows and controls the search index @desktop', async ({ page, fresh }) => {
  const admin = new Api(page.request, fresh);
  await admin.setUp('admin');
  const space = await admin.createSpace('reports');
  await admin.put(space, 'notes.txt', 'Quarterly figures');
  // It begins like a ZIP archive, so LibreOffice is not asked to read it.
  await admin.put(space, 'broken.docx', 'PK, but not a Word file.');
  const dialog = page.getByRole('dialog');
  await page.goto('/console');
  await goTo(page, /^Search$/);

  await test.step('an unreadable file is named only on request', async () => {
    const unreadable = page.getByRole('table', { name: 'Files that could not be read' });
    // The gateway reports every few seconds, and the page asks every five.
    await expect(unreadable).toContainText('The file is damaged', { timeout: 30_000 });
    await expect(unreadable).not.toContainText('broken.docx');
    await expect(page.getByRole('main')).toContainText(/Files with text\s*1/);
    await button(page, 'Show file names').click();
    await expect(unreadable).toContainText('broken.docx');
    await checkScreen(page, 'console-search');
  });

  await test.step('a rebuild asks first', async () => {
    await button(page, 'Rebuild index').click();
    await expect(dialog).toContainText('No file is changed');
    await confirm(page, 'Rebuild index');
    await expect(page.getByText('The rebuild was requested').first()).toBeVisible();
  });

  await test.step("a bucket's content search is turned off", async () => {
    await page.goto(`/console/buckets?name=${space}`);
    const card = page.getByRole('region', { name: 'Content search' });
    await expect(card.getByText('On', { exact: true })).toBeVisible();
    await expect(card).toContainText(/Setting\s*Default/);
    await button(card, 'Change').click();
    await field(dialog, 'Setting').selectOption('off');
    await checkScreen(page, 'console-content-search');
    await confirm(page, 'Save');
    await expect(card).toContainText(/Setting\s*Off/);
    await expect(card.getByText('On', { exact: true })).toBeHidden();
  });
});
