import type { Page } from '@playwright/test';
import {
  Api,
  button,
  checkScreen,
  choose,
  expect,
  field,
  folderUrl,
  goTo,
  openRow,
  row,
  rowAction,
  test,
  viewer,
} from './fixtures.ts';
import { xlsx } from './support/office.ts';
import { waitForServiceWorker } from './support/phone.ts';

test.use({ serviceWorkers: 'allow' });

const storedResponses = (page: Page) =>
  page.evaluate(async () => {
    const names = (await caches.keys()).filter((name) => name.startsWith('holdfast-offline:'));
    return (await Promise.all(names.map(async (name) => (await caches.open(name)).keys()))).flat().length;
  });

const item = (page: Page, name: string) =>
  page
    .getByRole('main')
    .getByRole('listitem')
    .getByRole('button', { name: new RegExp(`^${name}`) });

async function keep(page: Page, name: string) {
  await rowAction(page, name, 'Make available offline');
  // The server first has to convert the Office files.
  await expect(page.getByText(`“${name}” is available offline`)).toBeVisible({ timeout: 60_000 });
}

async function expectContent(page: Page, name: string, text: string) {
  await item(page, name).click();
  await expect(viewer(page)).toContainText(text);
  await button(page.getByRole('dialog'), 'Close').click();
}

/** Opens the offline files, and waits for the update that this starts. */
async function update(page: Page) {
  const asked = page.waitForRequest('**/files/by-id?*');
  await page.goto('/offline');
  await asked;
  await expect(page.locator('main [data-pending]')).toHaveCount(0);
}

test('the app starts offline with the kept files, until the user signs out @phone', async ({
  page,
  user,
}) => {
  await user.api.put(user.space, 'Trip/Tickets/train.txt', 'Seat 12');
  await user.api.put(user.space, 'Trip/prices.xlsx', xlsx('Lantern'));
  await user.api.put(user.space, 'Trip/damaged.xlsx', 'This is no workbook, so it has no preview.');
  await user.api.put(user.space, 'other.txt', 'online only');
  await page.goto(folderUrl(user.space));
  await waitForServiceWorker(page);
  await keep(page, 'Trip');

  await page.context().setOffline(true);
  await page.goto('/console/users');
  await expect(page.getByText('You are offline')).toBeVisible();
  await expect(page.getByText('3 files on this device')).toBeVisible();
  await checkScreen(page, 'offline-start');
  await item(page, 'Trip').click();
  await checkScreen(page, 'offline-folder');
  await expectContent(page, 'prices.xlsx', 'Lantern');
  await item(page, 'Tickets').click();
  await expectContent(page, 'train.txt', 'Seat 12');

  // The network returns while the picker is open.
  await page.goto(folderUrl(user.space, 'Trip'));
  const picking = page.waitForEvent('filechooser');
  await choose(page, 'Upload', 'Take a photo');
  const picker = await picking;
  const answered = page.waitForResponse('**/api/v1/session');
  await page.context().setOffline(false);
  await (await answered).finished();
  await expect(page.getByText('Uploads go to')).toBeVisible();
  await picker.setFiles({ name: 'image.jpg', mimeType: 'image/jpeg', buffer: Buffer.from('photo') });
  await expect(row(page, 'image.jpg')).toBeVisible();

  await choose(page, /^Account menu/, 'Sign out');
  await expect(button(page, 'Sign in')).toBeVisible();
  const kept = await page.evaluate(async () =>
    JSON.stringify([Object.values(localStorage), await caches.keys()]),
  );
  expect(kept).not.toContain(user.name);
  await page.context().setOffline(true);
  await page.reload();
  await expect(page.getByRole('heading', { name: 'No connection' })).toBeVisible();
});

test('a silent or failing server leads to the offline page, and the app then continues @desktop', async ({
  page,
  user,
}) => {
  await user.api.put(user.space, 'a.txt', 'a');
  await page.goto(folderUrl(user.space));
  await expect(row(page, 'a.txt')).toBeVisible();
  for (const status of [undefined, 502]) {
    await page.route(
      '**/api/v1/session',
      (route) => status && route.fulfill({ status, body: 'Bad Gateway' }),
    );
    await page.reload();
    await expect(page.getByText('You are offline')).toBeVisible();
    await page.unroute('**/api/v1/session');
    await expect(row(page, 'a.txt')).toBeVisible({ timeout: 30_000 });
  }
});

test('kept files follow the server, and only its own refusal removes them @desktop', async ({
  page,
  user,
  admin,
  server,
  playwright,
}) => {
  const name = `owner-of-${user.name}`;
  await admin.createUser(name);
  const owner = new Api(await playwright.request.newContext(), server);
  await owner.signIn(name);
  const space = await owner.createSpace(`work-${user.name}`);
  const move = (from: string, to: string) => owner.call('POST', '/files/move', { data: { space, from, to } });
  for (const file of ['same', 'changed', 'deleted'])
    await owner.put(space, `Shared/2026/Plans/${file}.txt`, file);
  const share = { space, path: 'Shared', user: user.name };
  await owner.call('PUT', '/shares', { data: { ...share, role: 'viewer' } });
  await page.goto(folderUrl(user.space));
  await waitForServiceWorker(page);
  await goTo(page, /^Shared\b(?! by)/);
  await openRow(page, '2026');
  await keep(page, 'Plans');

  await move('Shared/2026', 'Shared/2027');
  await move('Shared/2027/Plans/same.txt', 'Shared/2027/Plans/renamed.txt');
  await move('Shared/2027/Plans/deleted.txt', 'elsewhere.txt');
  await owner.put(space, 'Shared/2027/Plans/changed.txt', 'second draft');
  await owner.put(space, 'Shared/2027/Plans/new.txt', 'new');

  // Downloads fail: the earlier copy stays, and the folder is not called complete.
  await page.route(/\/v1\/content\?/, (route) => route.fulfill({ status: 500 }));
  await update(page);
  await expect(item(page, 'Plans')).toContainText('Shared/2027');
  await expect(item(page, 'Plans')).toContainText('1 of 3 files saved');
  await checkScreen(page, 'offline-incomplete');
  await page.unroute(/\/v1\/content\?/);
  await page.route(/\/v1\/files\//, (route) => route.fulfill({ status: 404, body: 'From a proxy' }));
  await update(page);
  await item(page, 'Plans').click();
  await expect(item(page, 'deleted.txt')).toBeHidden();
  await expect(item(page, 'new.txt')).toBeDisabled();
  await expectContent(page, 'renamed.txt', 'same');
  await expectContent(page, 'changed.txt', 'changed');

  await page.unroute(/\/v1\/files\//);
  await button(page, 'Update').click();
  await expect(item(page, 'new.txt')).toBeEnabled();
  await expectContent(page, 'changed.txt', 'second draft');
  // The tree and three files.
  expect(await storedResponses(page)).toBe(4);

  await owner.call('DELETE', '/shares', { params: share });
  await button(page, 'Update').click();
  await expect(page.getByText('its offline copy was removed')).toBeVisible();
  expect(await storedResponses(page)).toBe(0);
});

test('an update that has just begun does not bring back a removed copy @desktop', async ({ page, user }) => {
  await user.api.put(user.space, 'plan.txt', 'text');
  await page.goto(folderUrl(user.space));
  await waitForServiceWorker(page);
  await keep(page, 'plan.txt');
  await update(page);

  // Holds the next update at the moment when it opens the copy's cache to write. Reading a copy begins with a match.
  const held = await page.evaluateHandle(() => {
    const [open, match] = [caches.open.bind(caches), caches.match.bind(caches)];
    const gate: { release?: () => void } = {};
    let isRead = false;
    caches.match = async (request, options) => {
      const found = await match(request, options);
      isRead = found !== undefined;
      return found;
    };
    caches.open = async (name) => {
      const isUpdating = (await navigator.locks.query()).held?.some((lock) => lock.name === name);
      if (isUpdating && !isRead && !gate.release) await new Promise<void>((go) => (gate.release = go));
      isRead = false;
      return open(name);
    };
    return gate;
  });
  await button(page, 'Update').click();
  await expect.poll(() => held.evaluate((gate) => 'release' in gate)).toBe(true);
  await button(page, 'Remove plan.txt from this device').click();
  await expect.poll(() => storedResponses(page)).toBe(0);
  await held.evaluate(({ release }) => release?.());
  await expect.poll(() => page.evaluate(async () => (await navigator.locks.query()).held)).toEqual([]);
  expect(await storedResponses(page)).toBe(0);
  await expect(item(page, 'plan.txt')).toBeHidden();
});

test('a copy from an earlier release opens and follows, and a full device refuses more @desktop', async ({
  page,
  user,
}) => {
  const { space, name } = user;
  await user.api.put(space, 'old.txt', 'first');
  await user.api.put(space, 'large.txt', 'x'.repeat(5000));
  const entry: unknown = await (
    await user.api.call('GET', '/files/entry', { params: { space, path: 'old.txt' } })
  ).json();
  await page.addInitScript(() => {
    navigator.storage.estimate = () => Promise.resolve({ quota: 3000, usage: 1000 });
  });
  await page.goto(folderUrl(space));
  await waitForServiceWorker(page);
  await rowAction(page, 'large.txt', 'Make available offline');
  await expect(page.getByText('This needs 5 kB, and this device has room for 2 kB')).toBeVisible();
  expect(await storedResponses(page)).toBe(0);

  await page.context().setOffline(true);
  await page.evaluate(
    async ({ name, record }) => {
      const headers = { 'X-Holdfast-Record': encodeURIComponent(JSON.stringify(record)) };
      const cache = await caches.open(`holdfast-offline:${name}`);
      await cache.put(
        `/offline-files?space=${record.space}&path=old.txt`,
        new Response('first', { headers }),
      );
    },
    { name, record: { space, spaceName: space, path: 'old.txt', entry, savedMs: 1 } },
  );
  await page.goto('/offline');
  await expectContent(page, 'old.txt', 'first');

  await user.api.call('POST', '/files/move', { data: { space, from: 'old.txt', to: 'moved.txt' } });
  await page.context().setOffline(false);
  await expectContent(page, 'moved.txt', 'first');
  await user.api.put(space, 'moved.txt', 'second');
  await update(page);
  await expectContent(page, 'moved.txt', 'second');
  expect(await storedResponses(page)).toBe(2);

  // A whole space has no id of its own.
  await user.api.put(space, 'large.txt', 'small');
  await page.goto(folderUrl(space));
  await choose(page, 'Folder actions', 'Make available offline');
  await expect(page.getByText(`“${space}” is available offline`)).toBeVisible();
  await page.goto('/offline');
  await button(page, 'Remove moved.txt from this device').click();
  await expect(page.getByText('2 files on this device')).toBeVisible();
  expect(await storedResponses(page)).toBe(3);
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
