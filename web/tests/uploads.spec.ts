import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { button, checkScreen, expect, folderUrl, row, test, upload } from './fixtures.ts';
import { textFile } from './support/samples.ts';

// Playwright cannot intercept the requests of a page that has a service worker.
test.use({ serviceWorkers: 'block' });

test('an upload resumes after a lost connection @desktop', async ({ page, user, server }) => {
  const content = randomBytes(9 * 1024 * 1024);
  const file = join(server.directory, 'film.bin');
  await writeFile(file, content);
  let isCut = true;
  await page.route('**/pieces/2', (route) => (isCut ? route.abort('connectionreset') : route.continue()));
  let firstPieces = 0;
  page.on('request', (request) => {
    if (request.url().endsWith('/pieces/1')) firstPieces += 1;
  });

  await page.goto(folderUrl(user.space));
  await upload(page, 'Files', file);
  await expect(page.getByText('Uploads continue when it is back')).toBeVisible();
  await checkScreen(page, 'upload-waiting');
  isCut = false;
  await page.evaluate(() => dispatchEvent(new Event('online')));
  await expect(page.getByText('1 item uploaded')).toBeVisible({ timeout: 45_000 });
  expect(firstPieces).toBe(1);
  const stored = await user.api.call('GET', '/content', { params: { space: user.space, path: 'film.bin' } });
  expect(content.equals(await stored.body())).toBe(true);
});

test('a full quota stops uploads until there is room @phone', async ({ page, user, server }) => {
  await user.api.put(user.space, 'old.txt', 'x'.repeat(950));
  server.holdfast(['user', 'quota', user.name, '1000']);
  await page.goto(folderUrl(user.space));
  await upload(page, 'Files', textFile('new.txt', 'x'.repeat(5000)));
  await expect(page.getByRole('alert')).toContainText('The storage quota is full');
  await expect(page.getByText('0 B of 5 kB')).toBeVisible();
  await checkScreen(page, 'quota');
  server.holdfast(['user', 'quota', user.name, 'none']);
  await button(page, 'Resume uploads').click();
  await expect(row(page, 'new.txt')).toBeVisible();
});

test('a dropped file is uploaded @desktop', async ({ page, user }) => {
  await page.goto(folderUrl(user.space));
  const dataTransfer = await page.evaluateHandle(() => {
    const data = new DataTransfer();
    data.items.add(new File(['dropped'], 'a.txt'));
    return data;
  });
  const target = page.getByText('This folder is empty');
  await target.dispatchEvent('dragenter', { dataTransfer });
  await expect(page.getByText(`Drop to upload to ${user.space}`)).toBeVisible();
  await checkScreen(page, 'drop');
  await target.dispatchEvent('drop', { dataTransfer });
  await expect(row(page, 'a.txt')).toBeVisible();
  expect(await user.api.read(user.space, 'a.txt')).toBe('dropped');
});
