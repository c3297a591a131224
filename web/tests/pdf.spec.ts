import { button, checkScreen, expect, field, folderUrl, openRow, test, viewer } from './fixtures.ts';
import { LOCKED_PDF, pdf, pdfWith } from './support/samples.ts';

const link = (y: number, target: string) => `<</Subtype/Link/Rect[72 ${y} 300 ${y + 40}]${target}>>`;
const uri = (y: number, url: string) => link(y, `/A<</S/URI/URI(${url})>>`);

test('a PDF has links, notes and read-only form fields', async ({ page, user }) => {
  const annotations = [
    uri(750, 'https://example.org/'),
    uri(700, 'mailto:ada@example.org'),
    uri(650, 'ftp://example.org/'),
    uri(600, 'javascript:void 0'),
    link(550, '/Dest[12 0 R/Fit]'),
    '<</Subtype/Text/T(Ada)/Contents(Is this <b>final</b>? Please check the figures.)/Rect[540 760 564 784]>>',
    '<</Subtype/Widget/FT/Tx/T(name)/V(MMMM)/DA(/Helv 40 Tf 0 g)/F 4/Rect[72 400 300 450]>>',
  ].join('');
  const catalog = '/AcroForm<</Fields[]/NeedAppearances true/DR<</Font<</Helv 3 0 R>>>>>>';
  await user.api.put(
    user.space,
    'a.pdf',
    pdfWith({ annotations, catalog }, 'Booking', 'B', 'C', 'D', 'Terms'),
  );
  await page.goto(folderUrl(user.space));
  await openRow(page, 'a.pdf');
  const first = viewer(page).getByRole('group', { name: 'Page 1' });

  await expect(first.getByRole('link')).toHaveCount(3);
  for (const url of ['https://example.org/', 'mailto:ada@example.org']) {
    await expect(first.locator(`a[href="${url}"][target=_blank][rel="noopener noreferrer"]`)).toBeVisible();
  }
  await button(page, 'Show note').click();
  await expect(first.getByText('Is this <b>final</b>?')).toBeInViewport({ ratio: 1 });

  await expect(first.locator('input, textarea')).toHaveCount(0);
  const fieldHasInk = (canvas: HTMLCanvasElement) => {
    const [x = 0, y = 0, width = 0, height = 0] = [80, 400, 200, 35].map((n) => (n * canvas.width) / 595);
    return canvas.getContext('2d')?.getImageData(x, y, width, height).data.includes(0);
  };
  expect(await first.locator('canvas').evaluate(fieldHasInk)).toBe(true);
  await checkScreen(page, 'preview-pdf-note');

  await first.getByRole('link', { name: 'Link within the document' }).click();
  await expect(viewer(page).getByText('Terms')).toBeInViewport();
});

test('a PDF asks for its password and keeps it in the browser', async ({ page, user }) => {
  await user.api.put(user.space, 'a.pdf', LOCKED_PDF);
  const sent: string[] = [];
  page.on('request', (request) => sent.push(request.url(), request.postData() ?? ''));
  await page.goto(folderUrl(user.space));
  await openRow(page, 'a.pdf');
  await field(page, 'Password').fill('town');
  await page.keyboard.press('Enter');
  await expect(viewer(page).getByRole('alert')).toHaveText('The password is wrong. Try again.');
  await expect(field(page, 'Password')).toBeFocused();
  await checkScreen(page, 'preview-pdf-password');
  await field(page, 'Password').fill('harbour');
  await page.keyboard.press('Enter');
  await expect(viewer(page).locator('canvas')).toBeVisible();
  await expect(viewer(page)).toBeFocused();
  expect(JSON.stringify([sent, await page.context().storageState()])).not.toContain('harbour');
});

test('all pages of a PDF are printed, in the app and from a link @desktop', async ({ page, user }) => {
  await user.api.put(user.space, 'a.pdf', pdf('1', '2', '3', '4', '5', '6'));
  await page.addInitScript(() => {
    window.print = () => (document.body.dataset.printed = 'yes');
  });
  async function expectPrinted() {
    await expect(page.locator('body')).toHaveAttribute('data-printed');
    const sheets = (await page.pdf({ preferCSSPageSize: true })).toString('latin1');
    expect(sheets.match(/\/Type \/Page\b/g)).toHaveLength(6);
  }
  await page.goto(folderUrl(user.space));
  await openRow(page, 'a.pdf');
  await button(page, 'Print').click();
  await expectPrinted();
  await button(page, 'Close').click();
  await expect(page.locator('.preview-print')).toHaveCount(0);

  await page.goto(await user.api.createLink(user.space, 'a.pdf'));
  await expect(viewer(page).getByRole('group', { name: 'Page 1' })).toHaveText('1');
  await page.keyboard.press('Control+p');
  await expectPrinted();
});
