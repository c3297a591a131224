import {
  Api,
  button,
  checkScreen,
  expect,
  field,
  folderUrl,
  freshTest as test,
  openRow,
  PASSWORD,
  row,
} from './fixtures.ts';
import { pdf } from './support/samples.ts';

test.use({ locale: 'de-DE', webPath: '/apps/holdfast' });

test('a German browser stays under the base path @phone', async ({ page, context, request, fresh }) => {
  const api = new Api(request, fresh);
  await api.setUp('alice');
  const space = await api.createSpace('documents');
  await api.put(space, 'Büro/Bericht.pdf', pdf('Jahresbericht'));
  const outside: string[] = [];
  context.on('request', (sent) => {
    if (sent.url().startsWith('http') && !sent.url().startsWith(`${fresh.url}/`)) outside.push(sent.url());
  });
  const firstPage = page.locator('.preview-page');

  await page.goto(fresh.url + folderUrl(space));
  await field(page, 'Benutzername oder E-Mail-Adresse').fill('alice');
  await field(page, 'Passwort').fill(PASSWORD);
  await button(page, 'Anmelden').click();
  await expect(row(page, 'Büro')).toBeVisible();
  await expect(page.locator('html')).toHaveAttribute('lang', 'de');
  await checkScreen(page, 'german-files');

  await button(row(page, 'Büro'), 'Aktionen').click();
  await page.getByRole('menuitem', { name: 'Freigeben', exact: true }).click();
  await page.getByRole('tab', { name: 'Links' }).click();
  await button(page, 'Link erstellen').click();
  const link = await field(page, 'Link').inputValue();
  expect(link).toContain(`${fresh.url}/-/links/`);
  await checkScreen(page, 'german-share');
  await button(page, 'Schließen').last().click();

  await openRow(page, 'Büro');
  await openRow(page, 'Bericht.pdf');
  await expect(page).toHaveURL(/preview=Bericht/);
  await page.reload();
  await expect(firstPage).toHaveText('Jahresbericht');

  await page.goto(link);
  await expect(button(page, 'Als Raster anzeigen')).toBeVisible();
  await page.getByRole('link', { name: 'Bericht.pdf', exact: true }).click();
  await expect(firstPage).toHaveText('Jahresbericht');
  expect(outside).toEqual([]);
});
