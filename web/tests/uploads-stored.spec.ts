import { randomBytes } from 'node:crypto';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Page } from '@playwright/test';
import {
  Api,
  button,
  checkScreen,
  choose,
  confirm,
  expect,
  folderUrl,
  signIn,
  test,
  upload,
} from './fixtures.ts';
import { launchOptions } from './support/chromium.ts';
import {
  expectAccepted,
  filesOf,
  photo,
  share,
  takePhoto,
  uploadPanel,
  waitForServiceWorker,
} from './support/phone.ts';
import { textFile } from './support/samples.ts';

test.use({ serviceWorkers: 'allow' });

async function openOffline(page: Page, url: string) {
  await page.goto(url);
  await waitForServiceWorker(page);
  await expect(button(page, 'Upload')).toBeVisible();
  await page.context().setOffline(true);
}

/** Runs in the page. Counts the records of uploads, of any user. */
async function storedRecords(): Promise<number> {
  const done = <T>(request: IDBRequest<T>) =>
    new Promise<T>((resolve) => (request.onsuccess = () => resolve(request.result)));
  const database = await done(indexedDB.open('holdfast-uploads'));
  let count = Object.keys(localStorage).filter((key) => key.startsWith('holdfast.upload')).length;
  for (const name of database.objectStoreNames)
    count += await done(database.transaction(name).objectStore(name).count());
  return count;
}

test('a photo survives a restart of the browser, and two tabs send it once @phone', async ({
  playwright,
  server,
  user,
}) => {
  const start = async () => {
    const options = { ...launchOptions, baseURL: server.url, isMobile: true, hasTouch: true };
    const context = await playwright.chromium.launchPersistentContext(
      join(server.directory, user.name),
      options,
    );
    await new Api(context.request, server).signIn(user.name);
    return context;
  };
  const content = randomBytes(9e6);
  const temporary = join(server.directory, 'camera.jpg');
  await writeFile(temporary, content);
  const before = await start();
  const page = await before.newPage();
  await openOffline(page, folderUrl(user.space));
  await takePhoto(page, temporary);
  await expectAccepted(page);
  await before.close();
  await rm(temporary);

  const after = await start();
  let started = 0;
  after.on('request', (request) => (started += Number(request.url().endsWith('/uploads'))));
  const tabs = [await after.newPage(), await after.newPage()];
  await Promise.all(tabs.map((tab) => tab.goto(folderUrl(user.space))));
  await expect
    .poll(async () => (await filesOf(user.api, user.space)).get('camera.jpg')?.equals(content))
    .toBe(true);
  for (const tab of tabs) await expect(button(tab, 'Cancel all uploads')).toBeHidden();
  await after.close();
  expect(started).toBe(1);
});

test('a file for which the device has no room is not promised @phone', async ({
  page,
  context,
  server,
  user,
}) => {
  // The app is installed first. Chromium notices a lower quota only before a page's first write to IndexedDB.
  await page.goto('/manifest.webmanifest');
  await page.evaluate(() => navigator.serviceWorker.register('/sw.js').then(() => undefined));
  await waitForServiceWorker(page);
  const session = await context.newCDPSession(page);
  await session.send('Storage.overrideQuotaForOrigin', { origin: server.url, quotaSize: 1 });
  await openOffline(page, folderUrl(user.space));
  await takePhoto(page, photo(randomBytes(1e6)));
  await expect(uploadPanel(page)).toContainText('This device has no room to save 1 file');
  await expect(uploadPanel(page)).toContainText('The app keeps trying while it is open');
  await expect(uploadPanel(page)).not.toContainText(/uploads continue/i);
  await checkScreen(page, 'upload-no-room');
  await context.setOffline(false);
  await expect(uploadPanel(page)).toContainText('1 item uploaded');
  await share(page, photo(randomBytes(1e5)));
  await expect(page.getByRole('heading', { name: 'The files did not arrive' })).toBeVisible();
});

test('unsent files wait for their user, until that user signs out @phone', async ({
  page,
  context,
  admin,
  user,
}) => {
  const other = `other-${user.name}`;
  await admin.createUser(other);
  await user.api.put(user.space, 'note.txt', 'old');
  await openOffline(page, folderUrl(user.space));
  await upload(page, 'Files', textFile('note.txt', 'new'));
  await expectAccepted(page);
  await checkScreen(page, 'upload-stored');
  await share(page, photo('first'));
  await share(page, photo('second', 'scan.jpg'));
  await expect(page.getByRole('main').getByRole('listitem')).toHaveText([/image/, /scan/]);
  await checkScreen(page, 'share-offline');

  await test.step('another user sees nothing, and signs out without a question', async () => {
    await page.goto('about:blank');
    await context.setOffline(false);
    await user.api.signIn(other);
    await page.goto('/share-target');
    await expect(page.getByRole('heading', { name: 'Nothing to upload' })).toBeVisible();
    await expect(uploadPanel(page)).toBeHidden();
    await choose(page, /^Account menu/, 'Sign out');
    await page.waitForURL('/');
  });

  await signIn(page, user.name);
  // Closing the question does not delete the file.
  await confirm(page, 'Close');
  await expect(uploadPanel(page)).toContainText('2 files need a folder');
  await checkScreen(page, 'upload-questions');
  await choose(page, /^Account menu/, 'Sign out');
  await expect(page.getByRole('dialog')).toContainText('3 files have not been uploaded');
  await checkScreen(page, 'sign-out-unsent');
  await Promise.all([page.waitForEvent('load'), button(page, 'Delete and sign out').click()]);
  await expect(button(page, 'Sign in')).toBeVisible();
  // Only the number of the database's first key stays.
  expect(await page.evaluate(storedRecords)).toBe(1);
});

test('a waiting photo survives a stray tap, a renamed folder and dropped storage @phone', async ({
  page,
  context,
  server,
  user,
}) => {
  await user.api.put(user.space, 'HR/note.txt', 'text');
  await openOffline(page, folderUrl(user.space, 'HR'));
  await takePhoto(page, photo('first'));
  await expectAccepted(page);
  await button(page, 'Show the list').click();
  await button(page, 'Cancel image.jpg').click();
  await confirm(page, 'Close');

  await user.api.call('POST', '/files/move', { data: { space: user.space, from: 'HR', to: 'People' } });
  await user.api.put(user.space, 'HR/public.txt', 'text');
  await context.setOffline(false);
  await expect(uploadPanel(page)).toContainText('1 item uploaded');

  await openOffline(page, folderUrl(user.space, 'People'));
  await takePhoto(page, photo('second', 'second.jpg'));
  await expect(uploadPanel(page)).toContainText('If you close the app, uploads continue');
  const session = await context.newCDPSession(page);
  await session.send('Storage.clearDataForOrigin', { origin: server.url, storageTypes: 'indexeddb' });
  await context.setOffline(false);
  await expect(uploadPanel(page)).toContainText('1 item uploaded');
  const names = async (path: string) => {
    const listing = await user.api.call('GET', '/files', { params: { space: user.space, path } });
    return ((await listing.json()) as { entries: { name: string }[] }).entries.map(({ name }) => name);
  };
  expect([await names('HR'), await names('People')]).toEqual([
    ['public.txt'],
    ['image.jpg', 'note.txt', 'second.jpg'],
  ]);
});

test('a photo whose folder was deleted stays listed, also through a sign-out that fails @phone', async ({
  page,
  context,
  user,
}) => {
  await user.api.put(user.space, 'HR/note.txt', 'text');
  await openOffline(page, folderUrl(user.space, 'HR'));
  await takePhoto(page, photo('first'));
  await expectAccepted(page);
  await choose(page, /^Account menu/, 'Sign out');
  await button(page, 'Delete and sign out').click();
  await expect(page.getByRole('dialog')).toContainText('You are still signed in');
  expect(await page.evaluate(() => JSON.stringify(Object.values(localStorage)))).toContain(user.name);

  await user.api.call('POST', '/files/delete', { data: { space: user.space, paths: ['HR'] } });
  await user.api.put(user.space, 'HR/public.txt', 'text');
  await share(page, photo('shared', 'scan.jpg'));
  await context.setOffline(false);
  await expect(uploadPanel(page)).toContainText('Its folder is no longer there');
  await button(page, 'Hide the list').click();
  await expect(page.getByRole('main').getByRole('listitem')).toHaveText([/scan/]);
  await button(page, 'Discard').click();
  await confirm(page, 'Discard');
  await page.reload();
  await expect(uploadPanel(page)).toContainText(/image\.jpg.*Its folder is no longer there/);
  const listing = await user.api.call('GET', '/files', { params: { space: user.space, path: 'HR' } });
  expect(await listing.json()).toMatchObject({ entries: [{ name: 'public.txt' }] });
});

test('a selection that the app had no time to save is reported at the next start @phone', async ({
  page,
  context,
  user,
}) => {
  await openOffline(page, folderUrl(user.space));
  await page.evaluate(() => {
    IDBDatabase.prototype.transaction = () => {
      throw new DOMException();
    };
    indexedDB.open = () => ({}) as IDBOpenDBRequest;
  });
  await takePhoto(page, photo('first'));
  await expect(uploadPanel(page)).toContainText('Saving on this device');
  await page.close();

  await context.setOffline(false);
  const next = await context.newPage();
  await next.goto(folderUrl(user.space));
  await expect(uploadPanel(next)).toContainText('closed before it had saved all files');
  await button(uploadPanel(next), 'Close').click();
  await next.reload();
  await expect(button(next, 'Upload')).toBeVisible();
  await expect(uploadPanel(next)).toBeHidden();
});

for (const evidence of ['digests', 'downloads']) {
  test(`picking the camera roll again uploads only what is new, by ${evidence} @phone`, async ({
    page,
    user,
  }) => {
    // As over plain HTTP.
    if (evidence === 'downloads') {
      await page.addInitScript(() => {
        Object.defineProperty(window, 'isSecureContext', { value: false });
        Reflect.deleteProperty(Navigator.prototype, 'locks');
        Reflect.deleteProperty(Crypto.prototype, 'subtle');
      });
    }
    const roll = [...Array.from({ length: 11 }, () => randomBytes(100)), randomBytes(5e6)];
    await page.goto(folderUrl(user.space));
    await upload(
      page,
      'Files',
      roll.map((content) => photo(content)),
    );
    await expect(uploadPanel(page)).toContainText('12 items uploaded');
    roll.push(randomBytes(100));
    await upload(
      page,
      'Files',
      roll.map((content, index) => photo(content, index % 2 ? `${index}.jpg` : undefined)),
    );
    await expect(uploadPanel(page)).toContainText(/1 item uploaded.*12 already there/);
    const arrived = [...(await filesOf(user.api, user.space)).values()];
    expect(roll.map((content) => arrived.filter((file) => file.equals(content)).length)).toEqual(
      roll.map(() => 1),
    );
  });
}

test('a computer uploads a copy with another name, and does not store a large selection @desktop', async ({
  page,
  context,
  user,
}) => {
  await user.api.put(user.space, 'a.jpg', 'same');
  await page.goto(folderUrl(user.space));
  await upload(page, 'Files', [photo('same', 'a.jpg'), photo('same', 'b.jpg')]);
  await expect(uploadPanel(page)).toContainText(/1 item uploaded.*1 already there/);
  expect([...(await filesOf(user.api, user.space)).keys()]).toEqual(['a.jpg', 'b.jpg']);

  await context.setOffline(true);
  await upload(
    page,
    'Files',
    Array.from({ length: 51 }, (_, index) => textFile(`${index}.txt`, 'x')),
  );
  await expect(uploadPanel(page)).toContainText('The app keeps trying while it is open');
  await expect(uploadPanel(page)).toContainText('Keep this page open');
});
