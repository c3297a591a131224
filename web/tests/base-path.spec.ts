import {
  Api,
  button,
  checkScreen,
  choose,
  expect,
  field,
  folderUrl,
  freshTest as test,
  openRow,
  PASSWORD,
  row,
} from './fixtures.ts';
import { pdf } from './support/samples.ts';

test.use({ locale: 'de-DE', webPath: '/apps/holdfast', serviceWorkers: 'allow' });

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

  await test.step('help and a health reason open the manual, which can be searched', async () => {
    await api.callAdmin('POST', '/jobs/scrub/pause', { data: {} });
    await page.goto(`${fresh.url}/console`);
    const [help] = await Promise.all([context.waitForEvent('page'), choose(page, /^Kontomenü/, 'Hilfe')]);
    await expect(help).toHaveURL(`${fresh.url}/manual/operations/console.html`);
    await help.getByRole('button', { name: 'Toggle Searchbar' }).click();
    await help.getByRole('searchbox').pressSequentially('forgotten password');
    await help.getByRole('link', { name: /Your account » Forgotten password/ }).click();
    await expect(help.getByRole('heading', { name: 'Forgotten password' })).toBeInViewport();
    expect((await help.reload())?.fromServiceWorker()).toBe(false);
    await help.close();

    await page.getByRole('listitem').filter({ hasText: 'job_paused' }).locator('summary').click();
    const reason = page.getByRole('link', { name: 'Hilfe zu job_paused' });
    const [codes] = await Promise.all([context.waitForEvent('page'), reason.click()]);
    await expect(codes.locator('tr:has(:target)')).toContainText('job_paused');
    await expect(codes.locator(':target')).toBeInViewport();
    await codes.close();
  });

  await page.goto(link);
  await expect(button(page, 'Als Raster anzeigen')).toBeVisible();
  await page.getByRole('link', { name: 'Bericht.pdf', exact: true }).click();
  await expect(firstPage).toHaveText('Jahresbericht');
  expect(outside).toEqual([]);
});
