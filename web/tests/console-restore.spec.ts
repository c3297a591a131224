import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { Api, button, checkScreen, expect, field, freshTest as test } from './fixtures.ts';

const NAME = '<img src=x> & <b>plan.txt';

test('a deleted folder comes back from the backup @desktop', async ({ page, fresh }) => {
  const api = new Api(page.request, fresh);
  await api.setUp('admin');
  const space = await api.createSpace('docs');
  await api.put(space, `plans/${NAME}`, 'The plan');
  const dir = join(fresh.directory, 'backup');
  await mkdir(dir);
  await api.callAdmin('POST', '/backup/enable', { data: { dir } });
  await page.goto('/console/backup');
  await expect(page.getByRole('region', { name: 'State' })).toContainText(/Recovery point.*ago\)/, {
    timeout: 45_000,
  });

  const browser = page.getByRole('dialog', { name: 'Restore files' });
  await button(page, 'Restore files').click();
  await field(browser, 'Time').fill('2099-01-01T00:00');
  await button(browser, 'Show files').click();
  await expect(browser).toContainText('earlier than the time you chose');
  await browser.getByRole('link', { name: space, exact: true }).click();
  await expect(button(browser, 'Restore plans')).toBeVisible();

  // The dialog stays at the point of this listing, even if the deletion reaches the backup.
  await api.call('POST', '/files/delete', { data: { space, paths: ['plans'] } });
  await api.call('POST', '/trash/empty', { data: { space } });
  await expect(api.read(space, `plans/${NAME}`)).rejects.toThrow('404');

  await browser.getByRole('link', { name: 'plans' }).click();
  await expect(browser.getByText(NAME, { exact: true })).toBeVisible();
  await expect(browser.locator('img, b')).toHaveCount(0);
  await checkScreen(page, 'console-restore-browse');
  await button(browser, 'Restore this folder').click();
  await button(page, 'Restore').click();
  await expect(page.getByRole('dialog')).toHaveCount(0);

  const restores = page.getByRole('region', { name: 'Restores' });
  await expect(restores).toContainText(`DoneDestination${space}/plans/`);
  await expect(restores).toContainText('1 of 1');
  expect(await api.read(space, `plans/${NAME}`)).toBe('The plan');
  await checkScreen(page, 'console-restores');
});
