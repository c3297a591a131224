import type { Page } from '@playwright/test';
import {
  button,
  checkScreen,
  choose,
  expect,
  field,
  folderUrl,
  row,
  rowAction,
  signIn,
  test,
} from './fixtures.ts';

const waitForServiceWorker = (page: Page) =>
  expect.poll(() => page.evaluate(() => navigator.serviceWorker.controller?.state)).toBe('activated');

test('an offline file opens without a network, until the user signs out @phone', async ({ page, user }) => {
  await user.api.put(user.space, 'ticket.txt', 'Seat 12');
  await page.goto(folderUrl(user.space));
  await waitForServiceWorker(page);
  await rowAction(page, 'ticket.txt', 'Make available offline');
  await expect(page.getByText('is available offline')).toBeVisible();

  await page.context().setOffline(true);
  await page.reload();
  await expect(page.getByText('You are offline')).toBeVisible();
  await checkScreen(page, 'offline-start');
  await page.goto('/offline');
  await expect(page.getByText('1 file on this device')).toBeVisible();
  await checkScreen(page, 'offline-files');
  await page.getByRole('button', { name: /^ticket\.txt/ }).click();
  await expect(page.getByRole('region', { name: 'Preview' })).toHaveText('Seat 12');

  await page.context().setOffline(false);
  await page.reload();
  await choose(page, /^Account menu/, 'Sign out');
  await signIn(page, user.name);
  await expect(button(page, 'Upload')).toBeVisible();
  await page.goto('/offline');
  await expect(page.getByRole('heading', { name: 'No offline files' })).toBeVisible();
});

test('a file from the share sheet goes to the chosen folder @phone', async ({ page, user }) => {
  await user.api.put(user.space, 'inbox/a.txt', 'a');
  await page.goto(folderUrl(user.space));
  await waitForServiceWorker(page);
  // The request that the manifest's share_target describes.
  await page.evaluate(() => {
    const data = new DataTransfer();
    data.items.add(new File(['shared'], 'note.txt'));
    const form = document.body.appendChild(document.createElement('form'));
    Object.assign(form, { action: '/share-target', method: 'post', enctype: 'multipart/form-data' });
    form.append(
      Object.assign(document.createElement('input'), { type: 'file', name: 'files', files: data.files }),
    );
    form.submit();
  });
  await field(page, 'Space').selectOption(user.space);
  await expect(button(page, 'inbox')).toBeVisible();
  await checkScreen(page, 'share-target');
  await button(page, 'inbox').click();
  await button(page, 'Upload here').click();
  await expect(row(page, 'note.txt')).toBeVisible();
  expect(await user.api.read(user.space, 'inbox/note.txt')).toBe('shared');
});
