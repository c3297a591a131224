import {
  button,
  checkScreen,
  expect,
  expectLoaded,
  folderUrl,
  openRow,
  row,
  test,
  viewer,
} from './fixtures.ts';
import { xlsx } from './support/office.ts';
import { audio, image, pdf, video } from './support/samples.ts';

test('documents have a preview @phone', async ({ page, user }) => {
  await user.api.put(user.space, 'a.pdf', pdf('Annual report'));
  await user.api.put(
    user.space,
    'b.md',
    '# Plan\n\nPack **light**.\n\n| Day | Place |\n|-|-|\n| 1 | Coast |',
  );
  await page.goto(folderUrl(user.space));
  await openRow(page, 'a.pdf');
  await expect(page.getByRole('group', { name: 'Page 1' })).toHaveText('Annual report');
  await checkScreen(page, 'preview-pdf');
  await page.keyboard.press('ArrowRight');
  await expect(page.getByRole('cell', { name: 'Coast' })).toBeVisible();
  await checkScreen(page, 'preview-markdown');
  await page.keyboard.press('Escape');
  await expect(page.getByRole('dialog')).toBeHidden();
});

test('media play, images have thumbnails, and other files offer a download @desktop', async ({
  page,
  user,
}) => {
  const files = {
    'a.wav': audio(),
    'b.webm': await video(page),
    'bb.mov': audio(),
    'c.bin': '\0\0',
    'd.png': await image(page),
  };
  for (const [name, content] of Object.entries(files)) await user.api.put(user.space, name, content);
  await page.goto(folderUrl(user.space));
  await button(page, 'Show as grid').click();
  await expectLoaded(row(page, 'd.png').locator('img'));
  await checkScreen(page, 'grid');
  await openRow(page, 'a.wav');
  await expect(page.locator('audio')).toHaveJSProperty('duration', 1);
  await checkScreen(page, 'preview-audio');
  await button(page, 'Next file').click();
  await expect(page.locator('video')).toHaveJSProperty('videoWidth', 320);
  await checkScreen(page, 'preview-video');
  await button(page, 'Next file').click();
  await expect(page.getByText('can play only the sound')).toBeVisible();
  await expect(button(page, 'Download file')).toBeVisible();
  await button(page, 'Next file').click();
  await expect(button(page, 'Download file')).toBeVisible();
  await checkScreen(page, 'preview-none');
});

test.describe('with mocked conversions', () => {
  test.use({ serviceWorkers: 'block' });

  test('slow thumbnails load one at a time and do not block navigation @desktop', async ({ page, user }) => {
    await page.route('**/api/v1/session', async (route) => {
      const session = (await (await route.fetch()).json()) as object;
      await route.fulfill({ json: { ...session, previews: { thumbnail: ['docx', 'png'], pdf: ['docx'] } } });
    });
    let requests = 0;
    await page.route(/\/thumbnail\?.*\.docx/, () => {
      requests += 1;
    });
    await page.route('**/api/v1/preview?*', (route) =>
      route.fulfill({ status: 400, json: { code: 'protected', message: 'the file has a password' } }),
    );
    for (const name of ['a.docx', 'b.docx', 'c.docx']) await user.api.put(user.space, name, name);
    await user.api.put(user.space, 'd.png', await image(page));
    await page.goto(folderUrl(user.space));
    await expectLoaded(row(page, 'd.png').locator('img'));
    await openRow(page, 'c.docx');
    await expect(viewer(page)).toContainText('The file has a password.');
    await expect(button(page, 'Download file')).toBeVisible();
    expect(requests).toBe(1);
    await checkScreen(page, 'preview-refused');
  });
});

test('an Office file has a thumbnail and a preview, also behind a link @long', async ({
  page,
  user,
  otherPage,
}) => {
  test.setTimeout(180_000);
  const conversion = { timeout: 60_000 };
  await user.api.put(user.space, 'letter.rtf', String.raw`{\rtf1\ansi Dear customer\par}`);
  await page.goto(folderUrl(user.space));
  await expect(row(page, 'letter.rtf').locator('img')).toBeVisible(conversion);
  await openRow(page, 'letter.rtf');
  await expect(page.getByRole('group', { name: 'Page 1' })).toContainText('Dear customer', conversion);
  await checkScreen(page, 'preview-office');

  await user.api.put(user.space, 'orders.xlsx', xlsx('Orders'));
  await button(page, 'Close').click();
  await openRow(page, 'orders.xlsx');
  await button(page, 'Print layout').click();
  await expect(page.getByRole('group', { name: 'Page 1' })).toContainText('Orders', conversion);

  // Many programs export a web page under this extension. It has no grid, so its printout is shown.
  await user.api.put(
    user.space,
    'export.xls',
    '<html><body><table><tr><td>Stock</td></tr></table></body></html>',
  );
  await button(page, 'Close').click();
  await openRow(page, 'export.xls');
  await expect(page.getByRole('group', { name: 'Page 1' })).toContainText('Stock', conversion);

  const visitor = await otherPage();
  await visitor.goto(await user.api.createLink(user.space, 'letter.rtf'));
  await expect(visitor.getByRole('group', { name: 'Page 1' })).toContainText('Dear customer', conversion);
});

test('scripts in uploaded files never run @desktop', async ({ page, user }) => {
  const script = '<script>localStorage.ran = "yes"</script>';
  const files = {
    'a.html': `<h1>Hello</h1>${script}`,
    'b.svg': `<svg xmlns="http://www.w3.org/2000/svg" width="40" height="40">${script}</svg>`,
    'c.md': `${script}\n\n[Open](javascript:localStorage.ran='yes') ![Logo](/favicon.svg)`,
  };
  for (const [name, content] of Object.entries(files)) await user.api.put(user.space, name, content);
  await page.goto(folderUrl(user.space));
  const preview = page.getByRole('region', { name: 'Preview' });
  await openRow(page, 'a.html');
  await expect(preview).toHaveText(files['a.html']);
  await checkScreen(page, 'preview-text');
  await button(page, 'Next file').click();
  await expect(preview.getByRole('img')).toHaveJSProperty('naturalWidth', 40);
  await button(page, 'Next file').click();
  await expect(preview).toContainText('Open [Image: Logo]');
  await expect(preview.locator('a, img, script')).toHaveCount(0);

  for (const path of ['a.html', 'b.svg']) {
    const url = `/api/v1/content?space=${user.space}&path=${path}`;
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.evaluate((to) => location.assign(to), url),
    ]);
    expect(download.suggestedFilename()).toBe(path);
  }
  expect(await page.evaluate(() => localStorage.getItem('ran'))).toBeNull();
});
