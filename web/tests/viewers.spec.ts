import { readFileSync } from 'node:fs';
import {
  button,
  checkScreen,
  expect,
  expectLoaded,
  field,
  folderUrl,
  openRow,
  test,
  viewer,
} from './fixtures.ts';
import { xlsx } from './support/office.ts';
import { CHINESE, image, pdf } from './support/samples.ts';

test('the viewers decode, find and zoom @desktop', async ({ page, user }) => {
  const files = {
    'a.csv': Buffer.from('\ufeffCity;Price\r\nKöln;"1,50; net"\r\nGraz;2,00\r\n', 'utf16le'),
    'b.txt': CHINESE.gbk,
    'c.md': '# Trip\n\n![The beach](images/the%20beach.png)',
    'd.pdf': pdf('The harbour', 'The town', 'Back to the harbour'),
    'e.png': await image(page),
  };
  for (const [name, content] of Object.entries(files)) await user.api.put(user.space, name, content);
  await user.api.put(user.space, 'images/the beach.png', files['e.png']);
  const preview = viewer(page);
  const next = () => button(page, 'Next file').click();
  await page.goto(folderUrl(user.space));

  await test.step('CSV with semicolons in UTF-16', async () => {
    await openRow(page, 'a.csv');
    await expect(preview.getByRole('columnheader')).toHaveText(['Row', 'City', 'Price']);
    await expect(preview.getByRole('cell')).toHaveText(['Köln', '1,50; net', 'Graz', '2,00']);
    await checkScreen(page, 'preview-table');
  });

  await test.step('text in GBK', async () => {
    await next();
    await expect(preview).toHaveText(CHINESE.text);
  });

  await test.step('a relative image in Markdown', async () => {
    await next();
    await expectLoaded(preview.getByRole('img', { name: 'The beach' }));
  });

  await test.step('page number and search in a PDF', async () => {
    await next();
    await field(page, 'Page number').fill('2');
    await page.keyboard.press('Enter');
    await expect(preview.getByText('The town')).toBeInViewport();
    await button(page, 'Find text').click();
    await field(page, 'Find in document').fill('HARBOUR');
    // The search starts at the current page.
    const current = (number: number) =>
      preview.getByRole('group', { name: `Page ${number}` }).locator('mark.current');
    await expect(page.getByRole('search').filter({ has: field(page, 'Find in document') })).toContainText(
      '2 of 2',
    );
    await expect(current(3)).toBeInViewport();
    await checkScreen(page, 'preview-pdf-find');
    await button(page, 'Next match').click();
    await expect(current(1)).toHaveText('harbour');
    await expect(field(page, 'Page number')).toHaveValue('1');
  });

  await test.step('image zoom', async () => {
    await next();
    const picture = preview.getByRole('img', { name: 'e.png' });
    const width = async () => (await picture.boundingBox())?.width;
    await expect.poll(width).toBe(640);
    await button(page, 'Zoom in').click();
    await expect.poll(width).toBeGreaterThan(640);
    await page.getByRole('button', { name: /^Reset zoom/ }).click();
    await expect.poll(width).toBe(640);
  });
});

const OFFER = Buffer.from(pdf('Ten cranes'));
const MAIL = `From: Ada <ada@example.org>
To: bob@example.org
Subject: =?utf-8?q?Gr=C3=BC=C3=9Fe?=
Content-Type: multipart/mixed; boundary=part

--part
Content-Type: text/html

<p>The <b>offer</b> is &lt;b&gt;final.</p>
--part
Content-Type: application/pdf
Content-Disposition: attachment; filename=offer.pdf
Content-Transfer-Encoding: base64

${OFFER.toString('base64')}
--part--
`;

test('sheets, mail and legacy text are shown in the app and behind a link @desktop', async ({
  page,
  user,
}) => {
  const files = { 'a.xlsx': xlsx('Orders', 'Margins'), 'b.eml': MAIL, 'c.txt': CHINESE.gbk };
  for (const [name, content] of Object.entries(files))
    await user.api.put(user.space, `Offer/${name}`, content);
  const link = await user.api.createLink(user.space, 'Offer');
  const preview = viewer(page);

  for (const url of [link, folderUrl(user.space, 'Offer')]) {
    await page.goto(url);
    await page.getByRole('link', { name: 'a.xlsx' }).first().click();
    await expect(preview.getByRole('columnheader')).toHaveText(['Row', 'A']);
    await expect(preview.getByRole('cell')).toHaveText('Orders');
    await expect(page.getByRole('tab')).toHaveText(['Sheet1', 'Sheet2Hidden']);
    await page.getByRole('tab', { name: 'Sheet1' }).press('ArrowRight');
    await expect(preview.getByRole('cell')).toHaveText('Margins');
    if (url === link) await checkScreen(page, 'preview-sheets');

    await button(page, 'Next file').click();
    await expect(preview.getByRole('heading')).toHaveText('Grüße');
    await expect(preview.getByRole('definition')).toHaveText([
      /ada@example/,
      'bob@example.org',
      /offer\.pdf/,
    ]);
    await expect(preview).toContainText('The offer is <b>final.');
    if (url === link) await checkScreen(page, 'preview-mail');

    const attachment = preview.getByRole('button', { name: 'offer.pdf' });
    await attachment.click();
    await expect(page.getByRole('group', { name: 'Page 1' })).toHaveText('Ten cranes');
    if (url === link) await checkScreen(page, 'preview-attachment');
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      button(page, 'Download attachment').click(),
    ]);
    expect([download.suggestedFilename(), readFileSync(await download.path())]).toEqual(['offer.pdf', OFFER]);
    await button(page, 'Back to the mail').click();
    await expect(attachment).toBeFocused();
    await attachment.click();
    await expect(button(page, 'Back to the mail')).toBeVisible();
    await page.evaluate(() => history.back());
    await expect(attachment).toBeVisible();

    await button(page, 'Next file').click();
    await expect(preview).toHaveText(CHINESE.text);
  }
});

test('a link shows a PDF on the web port and on the S3 port @phone', async ({ user, otherPage }) => {
  await user.api.put(user.space, 'report.pdf', pdf('Annual report'));
  const link = await user.api.createLink(user.space, 'report.pdf');
  const visitor = await otherPage();
  for (const url of [link, new URL(link, await user.api.s3Url()).href]) {
    await visitor.goto(url);
    await expect(visitor.getByRole('group', { name: 'Page 1' })).toHaveText('Annual report');
  }
  await checkScreen(visitor, 'link-pdf');
});

test('a link works without scripts @phone', async ({ page, user, otherPage }) => {
  const photo = await image(page);
  for (const name of ['2.png', '10.png']) await user.api.put(user.space, `Photos/${name}`, photo);
  const link = await user.api.createLink(user.space, 'Photos');
  const visitor = await otherPage({ javaScriptEnabled: false });
  await visitor.goto(link);
  await visitor.getByRole('link', { name: '2.png' }).first().click();
  await visitor.getByRole('link', { name: 'Next' }).click();
  await expect(visitor.getByRole('heading', { level: 1 })).toHaveText('10.png');
  await expectLoaded(visitor.locator('main img'));
  const [download] = await Promise.all([
    visitor.waitForEvent('download'),
    visitor.getByRole('link', { name: /^Download/ }).click(),
  ]);
  expect(download.suggestedFilename()).toBe('10.png');

  // axe needs scripts, so this page only lacks the app's.
  const checked = await otherPage();
  await checked.route('**/_app/**/*.js', (route) => route.abort());
  await checked.goto(link);
  await checkScreen(checked, 'link-without-scripts');
});
