import {
  button,
  checkScreen,
  choose,
  expect,
  field,
  folderUrl,
  openRow,
  row,
  rowAction,
  test,
  viewer,
} from './fixtures.ts';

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

test('Back closes dialogs one by one, and returns to the place in a list @phone', async ({ page, user }) => {
  const { api, space } = user;
  const names = Array.from({ length: 45 }, (_, index) => `customer ${10 + index}`);
  await Promise.all(names.map((path) => api.call('POST', '/files/folder', { data: { space, path } })));
  await api.put(space, 'customer 45/offer.txt', 'offer');
  const dialogs = page.locator('.dialog');
  const grid = page.getByRole('grid');
  await page.goto(folderUrl(space));
  await grid.evaluate((element) => element.scrollTo(0, 1930));
  await openRow(page, 'customer 45');
  await expect(row(page, 'offer.txt')).toBeVisible();
  const entries = await page.evaluate(() => history.length);

  await rowAction(page, 'offer.txt', 'Move');
  for (const close of [() => page.keyboard.press('Escape'), () => page.goBack()]) {
    await button(dialogs, 'New folder').click();
    await expect(field(page, 'Name')).toBeFocused();
    await close();
    await expect(dialogs).toHaveText([/^Move “offer.txt”/]);
  }
  await page.goBack();
  await expect(dialogs).toHaveCount(0);
  await expect(row(page, 'offer.txt')).toBeVisible();
  expect(await page.evaluate(() => history.length)).toBe(entries);
  await page.goBack();
  await expect(grid).toHaveJSProperty('scrollTop', 1930);

  await page.goto('/search?q=customer');
  await button(page, 'Show more').click();
  const results = page.getByRole('list', { name: 'Search results' });
  const name = (await results.getByRole('listitem').nth(43).getAttribute('aria-label')) ?? '';
  const opened = results.getByRole('listitem', { name, exact: true });
  await opened.getByRole('link').first().click();
  await expect(page).toHaveURL(/path=customer/);
  // The order changes when the index catches up.
  await page.context().route('**/api/v1/search/files?*', async (route) => {
    const response = await route.fetch();
    const json = (await response.json()) as { results: unknown[] };
    json.results.reverse();
    await route.fulfill({ response, json });
  });
  await page.goBack();
  await expect(opened).toBeInViewport();
});

test('Alt+Up finds the folder on a later page of its parent @desktop', async ({ page, user }) => {
  const { api, space } = user;
  const names = Array.from({ length: 40 }, (_, index) => `customer ${10 + index}`);
  await Promise.all(names.map((path) => api.call('POST', '/files/folder', { data: { space, path } })));
  await page.context().route(/\/api\/v1\/files\?/, (route) =>
    route.continue({
      url: route
        .request()
        .url()
        .replace(/limit=\d+/, 'limit=10'),
    }),
  );
  await page.goto(folderUrl(space, 'customer 45'));
  await expect(page.getByText('This folder is empty')).toBeVisible();
  await page.keyboard.press('Alt+ArrowUp');
  await expect(row(page, 'customer 45')).toBeInViewport();
  await expect(row(page, 'customer 45')).toHaveAttribute('data-focused');
});

test('long names show their end, and stay one text @phone', async ({ page, user }) => {
  const names = [
    '2026-11-03 Service agreement Harbour Logistics signed.pdf',
    'اتفاقية الخدمات اللوجستية للميناء الجديد في المدينة النسخة الموقعة.txt',
    `${'👩‍👩‍👧'.repeat(12)} holiday by the sea 🇩🇪.txt`,
  ];
  for (const name of names) await user.api.put(user.space, name, 'x');
  await page.goto(folderUrl(user.space));
  for (const name of names) {
    const text = page.getByRole('link', { name, exact: true }).getByTitle(name);
    const shown = await text.evaluate((element) => {
      return {
        text: (element as HTMLElement).innerText,
        isClipped: element.scrollWidth > element.clientWidth,
      };
    });
    expect(shown).toEqual({ text: name, isClipped: false });
  }
  await checkScreen(page, 'long-names');
  await page.setViewportSize({ width: 740, height: 360 });
  await expect(page.getByTitle('signed.pdf')).toHaveCount(0);
});

test('a file goes to the share sheet, also after a slow download @phone', async ({ page, user }) => {
  // Chromium on Linux has no share sheet. This one refuses its first call, as after an expired click.
  const sent: string[] = [];
  await page.exposeFunction('report', (what: string) => sent.push(what));
  await page.addInitScript(() => {
    const activation = { isActive: false };
    const { report } = window as unknown as { report: (what?: string) => Promise<void> };
    Object.defineProperty(navigator, 'userActivation', { value: activation });
    navigator.canShare = () => true;
    navigator.share = async ({ url, files }: ShareData = {}) => {
      const file = files?.[0];
      if (activation.isActive) return report(file ? `${file.name} ${file.type} ${await file.text()}` : url);
      activation.isActive = true;
      throw new DOMException('', 'NotAllowedError');
    };
  });
  await user.api.put(user.space, 'offer.txt', 'offer');
  const link = await user.api.createLink(user.space, 'offer.txt');
  await page.goto(folderUrl(user.space));
  await button(row(page, 'offer.txt'), 'Actions').click();
  await expect(page.getByRole('menuitem', { name: 'Delete' })).toBeInViewport();
  await checkScreen(page, 'file-menu');
  await page.getByRole('menuitem', { name: 'Send file' }).click();
  await button(page, 'Send file').click();
  await rowAction(page, 'offer.txt', 'Share');
  await page.getByRole('tab', { name: 'Links' }).click();
  await button(page, 'Send link').click();
  await expect.poll(() => sent).toEqual(['offer.txt text/plain offer', new URL(link, page.url()).href]);
});
