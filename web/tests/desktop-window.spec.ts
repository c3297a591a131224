import type { Page } from '@playwright/test';
import { spawnSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { button, checkScreen, choose, confirm, expect, field, goTo, signIn } from './fixtures.ts';
import { connect, group, test, type Computer } from './support/desktop.ts';

const overall = (page: Page) => page.getByRole('status', { name: 'Overall status' });

/** Syncs a space with ~/Work, and opens the window. */
async function openSynced(page: Page, computer: Computer, user: { name: string; space: string }) {
  computer.logIn(user.name);
  computer.hf('sync', 'add', user.space, computer.path('Work'));
  computer.hf('daemon', 'start');
  computer.hf('sync', 'wait');
  await page.goto((await computer.open('window')).url);
  await expect(overall(page)).toHaveText('Up to date');
}

test('a newcomer sets up two accounts, resolves conflicts and shares a file @desktop', async ({
  user,
  admin,
  server,
  computer,
  otherPage,
}) => {
  const bob = `bob-of-${user.space}`;
  await admin.createUser(bob);
  const names = ['both.txt', 'copy.txt', 'original.txt'];
  for (const path of [...names, 'films/long.txt']) await user.api.put(user.space, path, 'first');
  await mkdir(computer.path('Documents'));
  const page = await otherPage({ permissions: ['clipboard-read', 'clipboard-write'] });

  await test.step('set up', async () => {
    await page.goto((await computer.open('window')).url);
    await connect(page, server.url, bob);
    await page.getByRole('checkbox', { name: bob }).check();
    await group(page, bob).getByRole('textbox').fill('~/Bob');
    await button(page, 'Start syncing').click();
    await expect(overall(page)).toBeVisible();
    await goTo(page, 'Settings');
    await page.getByRole('link', { name: 'Add an account' }).click();
    for (const choice of ['Cancel', 'Use another account']) {
      await field(page, 'Server address').fill(server.url);
      await button(page, 'Continue').click();
      await expect(page.getByText(`Signs in as ${bob}`)).toBeVisible();
      await button(page, choice).click();
      if (choice !== 'Cancel') break;
      await goTo(page, 'Settings');
      await page.getByRole('link', { name: 'Add an account' }).click();
    }
    await signIn(page, user.name);
    await button(page, 'Connect').click();
    await page.getByRole('checkbox', { name: user.name }).uncheck();
    const space = group(page, user.space);
    await space.getByRole('checkbox').check();
    await button(space, 'Browse…').click();
    await button(page, 'Home folder').click();
    await button(page, 'Documents').click();
    await field(page, 'New folder in it').fill('Work');
    await checkScreen(page, 'hf-picker');
    await confirm(page, 'Choose');
    await space.getByText('Choose subfolders').click();
    await space.getByRole('checkbox', { name: 'films' }).uncheck();
    await button(page, 'Start syncing').click();
    await writeFile(computer.path('Bob/hello.txt'), 'hello');
    await expect(page.getByRole('listitem').filter({ hasText: 'hello.txt' })).toContainText('Uploaded');
    await expect
      .poll(() => readdir(computer.path('Documents/Work')).catch(() => []))
      .toEqual(['.holdfast', ...names]);
    await expect(overall(page)).toHaveText('Up to date');
    await checkScreen(page, 'hf-activity');
  });

  await test.step('resolve conflicts', async () => {
    await button(page, 'Pause all').click();
    await expect(overall(page)).toHaveText('Paused');
    for (const name of names) {
      await writeFile(computer.path('Documents/Work', name), 'from the laptop');
      await user.api.put(user.space, name, 'from the web');
    }
    await button(page, 'Resume all').click();
    await expect(overall(page)).toHaveText('Needs attention');
    await page.getByRole('link', { name: 'Review' }).click();
    const conflict = (name: string) =>
      page.getByRole('group', { name: new RegExp(`^${name} \\(conflicted`) });
    await expect(field(conflict('copy'), 'Original')).toHaveValue('from the web');
    await expect(field(conflict('copy'), 'Conflicted copy')).toHaveValue('from the laptop');
    await checkScreen(page, 'hf-conflicts');
    await button(conflict('both'), 'Keep both').click();
    await user.api.put(user.space, 'copy.txt', 'unseen');
    await expect.poll(() => computer.read('Documents/Work/copy.txt')).toBe('unseen');
    await button(conflict('copy'), 'Keep this copy').click();
    await expect(conflict('copy')).toContainText('has changed since it was shown');
    await expect(field(conflict('copy'), 'Original')).toHaveValue('unseen');
    await expect(conflict('copy')).toContainText('Your version');
    await button(conflict('copy'), 'Keep this copy').click();
    await button(conflict('original'), 'Keep the original').click();
    await expect(page.getByText('Nothing needs your decision')).toBeVisible();
    await expect.poll(() => user.api.read(user.space, 'copy.txt')).toBe('from the laptop');
    const files = (await readdir(computer.path('Documents/Work'))).filter((name) => name.endsWith('.txt'));
    const texts = await Promise.all(files.sort().map((name) => computer.read(`Documents/Work/${name}`)));
    expect(texts).toEqual(['from the laptop', 'from the web', 'from the laptop', 'from the web']);
  });

  await test.step('share', async () => {
    await goTo(page, 'Activity');
    const change = page
      .getByRole('listitem')
      .filter({ has: page.getByText('copy.txt', { exact: true }) })
      .first();
    const act = async (name: string) => {
      await button(change, 'Actions').click();
      await page.getByRole('menuitem', { name }).click();
    };
    const openTab = async (name: string) =>
      (await Promise.all([page.context().waitForEvent('page'), act(name)]))[0];
    await button(change, 'Show in folder').click();
    await expect.poll(() => computer.read('opened')).toBe(`${computer.path('Documents/Work')}\n`);
    await act('Copy public link');
    await expect(page.getByText('Link copied.')).toBeVisible();
    const link = await page.evaluate(() => navigator.clipboard.readText());
    expect(await (await fetch(link)).text()).toContain('copy.txt');

    const versions = await openTab('Version history');
    await expect(versions.getByRole('dialog', { name: 'Versions of “copy.txt”' })).toBeVisible();
    await versions.close();
    await page.context().clearCookies();
    const tab = await openTab('Share');
    await signIn(tab, bob);
    await expect(tab.getByText(`It belongs to the account ${user.name}`)).toBeVisible();
    await button(tab, 'Use another account').click();
    await signIn(tab, user.name);
    const dialog = tab.getByRole('dialog', { name: 'Share “copy.txt”' });
    await field(dialog, 'Add people or groups').fill(bob);
    await field(dialog, 'Add people or groups').press('Enter');
    await button(dialog, 'Share').click();
    await expect(field(dialog, `Role of ${bob}`)).toBeVisible();
    await button(dialog, 'Close').click();
    await expect(tab).not.toHaveURL(/action=/);
    await tab.close();
  });

  await test.step('sign in again, and sign out', async () => {
    await user.api.call('POST', '/account/sign-out-everywhere');
    await page.getByRole('link', { name: 'Sign in again' }).click({ timeout: 45_000 });
    await connect(page, server.url, user.name);
    await button(page, 'Start syncing').click();
    await expect(overall(page)).toHaveText('Up to date');
    await goTo(page, 'Settings');
    const account = page.getByRole('group', { name: `${bob} at` });
    await expect(account).toBeVisible();
    await checkScreen(page, 'hf-settings');
    await button(account, 'Sign out').click();
    await confirm(page, 'Sign out');
    await expect(account).toBeHidden();
    expect(await computer.read('Bob/hello.txt')).toBe('hello');
    await expect(group(page, computer.path('Documents/Work'))).toContainText('Up to date');
  });
});

test('the settings change what is synced, where and how fast @desktop', async ({ page, user, computer }) => {
  await user.api.put(user.space, 'films/old/long.txt', 'text');
  await openSynced(page, computer, user);
  await goTo(page, 'Settings');

  for (const isKept of [false, true]) {
    await choose(page, 'Change', 'Choose subfolders');
    await button(page, 'Subfolders of films').click();
    await field(page, 'old').setChecked(isKept);
    if (!isKept) await checkScreen(page, 'hf-subfolders');
    await confirm(page, 'Save');
    await expect.poll(() => existsSync(computer.path('Work/films/old/long.txt'))).toBe(isKept);
  }

  await choose(page, 'Change', 'Ignored names');
  await field(page, 'Patterns').fill('*.log\n');
  await checkScreen(page, 'hf-ignored');
  await confirm(page, 'Save');
  expect(await computer.read('Work/.hfignore')).toBe('*.log\n');

  await choose(page, 'Change', 'Move');
  await field(page, 'New place').fill('~/Office');
  await confirm(page, 'Move');
  expect(await computer.read('Office/films/old/long.txt')).toBe('text');
  const folder = group(page, computer.path('Office'));
  await choose(page, 'Change', 'Pause');
  await expect(folder).toContainText('Paused');
  expect(computer.hf('sync', 'status')).toContain('paused');
  await choose(page, 'Change', 'Resume');
  await expect(folder).toContainText('Up to date');

  await field(page, 'Start Holdfast when I log in').click();
  await expect(field(page, 'Start Holdfast when I log in')).toBeChecked();
  expect(existsSync(computer.path('.config/autostart/hf.desktop'))).toBe(true);
  const [report] = await Promise.all([
    page.waitForEvent('download'),
    button(page, 'Save a bug report').click(),
  ]);
  expect(await readFile(await report.path(), 'utf8')).toContain(user.space);

  await field(page, 'Upload in kB/s').fill('300');
  await button(page, 'Save limits').click();
  await expect(page.getByText('The limits are saved.')).toBeVisible();
  await goTo(page, 'Activity');
  await writeFile(computer.path('Office/video.mp4'), randomBytes(20e6));
  await expect(page.getByRole('region', { name: 'Transfers' })).toContainText(
    /kB\/s · Time left.*video\.mp4/,
  );
  await expect(overall(page)).toHaveText('Syncing');
  await checkScreen(page, 'hf-transfers');

  await goTo(page, 'Settings');
  await choose(page, 'Change', 'Stop syncing');
  await confirm(page, 'Stop syncing');
  await expect(folder).toBeHidden();
  expect(await computer.read('Office/films/old/long.txt')).toBe('text');
  expect(await user.api.read(user.space, 'films/old/long.txt')).toBe('text');
});

test('a conflict that waits for a decision shows both versions @desktop', async ({
  page,
  user,
  computer,
}) => {
  await user.api.put(user.space, 'plan.txt', 'first');
  computer.logIn(user.name);
  computer.hf('sync', 'add', user.space, computer.path('Work'), '--conflicts', 'manual');
  computer.hf('daemon', 'start');
  computer.hf('sync', 'wait');
  computer.hf('sync', 'pause');
  await writeFile(computer.path('Work/plan.txt'), 'from the laptop');
  await user.api.put(user.space, 'plan.txt', 'from the web');
  computer.hf('sync', 'resume');
  await page.goto((await computer.open('window', '--page', 'conflicts')).url);
  await expect(field(page, 'On this computer')).toHaveValue('from the laptop');
  await expect(field(page, 'On the server')).toHaveValue('from the web');
  await button(page, 'Keep my version').click();
  await expect.poll(() => user.api.read(user.space, 'plan.txt')).toBe('from the laptop');
  await expect(page.getByText('Nothing needs your decision')).toBeVisible();
});

test('each problem comes with the action that solves it @desktop', async ({
  page,
  user,
  server,
  computer,
}) => {
  const names = Array.from({ length: 10 }, (_, index) => `photo-${index}.jpg`);
  await Promise.all(names.map((name) => user.api.put(user.space, name, name)));
  const packages = join(server.directory, 'data/client-packages');
  const installer = join(packages, 'hf-99.0.0-linux-x86_64.tar.gz');
  // Other tests share the server, and have their own files there.
  await mkdir(packages, { recursive: true });
  await writeFile(installer, '');
  await openSynced(page, computer, user);
  await expect(page.getByText('Holdfast 99.0.0 is available')).toBeVisible();
  await rm(installer);

  async function deleteAll() {
    // Otherwise the daemon could send the first deletions before it sees the others.
    computer.hf('sync', 'pause');
    await Promise.all(names.map((name) => rm(computer.path('Work', name))));
    computer.hf('sync', 'resume');
  }
  await deleteAll();
  await page.getByRole('link', { name: 'Review' }).click();
  await expect(group(page, 'Delete many files?')).toContainText('photo-0.jpg');
  await checkScreen(page, 'hf-question');
  await button(page, 'Restore the files').click();
  await expect.poll(() => readdir(computer.path('Work'))).toEqual(['.holdfast', ...names]);
  await expect(page.getByText('Nothing needs your decision')).toBeVisible();
  await deleteAll();
  await button(page, 'Delete the files').click();
  await expect.poll(() => user.api.read(user.space, 'photo-0.jpg').catch(String)).toContain('404');

  await goTo(page, 'Activity');
  computer.hf('daemon', 'stop');
  await expect(overall(page)).toHaveText('Not syncing');
  // hf does not look for a moved folder in hidden ones.
  await rename(computer.path('Work'), computer.path('.bin/Work'));
  await writeFile(computer.path('.bin/Work/.hfignore'), Buffer.from([0xff]));
  await button(page, 'Start syncing').click();
  await button(page, 'Locate the folder').click();
  await field(page, 'New place').fill('~/.bin/Work');
  await confirm(page, 'Save');
  await expect(group(page, computer.path('.bin/Work')).getByRole('listitem')).toContainText('.hfignore');
  await expect(overall(page)).toHaveText('Needs attention');
  await checkScreen(page, 'hf-problems');
  await button(page, 'Try again').click();
  await rm(computer.path('.bin/Work/.hfignore'));
  await expect(overall(page)).toHaveText('Up to date');
});

test('other web pages and other users cannot call the window @desktop', async ({
  user,
  computer,
  otherPage,
}) => {
  computer.logIn(user.name);
  const { url, stop } = await computer.open('window');
  const page = await otherPage({ locale: 'de-DE' });
  await page.goto(url);
  await expect(page.getByText('Noch wird nichts synchronisiert')).toBeVisible();
  const api = new URL('api', page.url()).href;
  const body = JSON.stringify({ call: 'set-autostart', enabled: true });
  const hasAutostart = () => existsSync(computer.path('.config/autostart/hf.desktop'));

  const site = createServer((_, response) => response.setHeader('content-type', 'text/html').end('<p>Hello'));
  await once(site.listen(0, '127.0.0.1').unref(), 'listening');
  const origin = `http://127.0.0.1:${(site.address() as AddressInfo).port}`;
  const stranger = await page.context().newPage();
  await stranger.goto(origin);
  for (const mode of ['cors', 'no-cors'] as const) {
    const init = { method: 'POST', mode, body, headers: { 'content-type': 'application/json' } };
    const isRead = stranger.evaluate(
      ({ api, init }) =>
        fetch(api, init).then(
          ({ ok }) => ok,
          () => false,
        ),
      { api, init },
    );
    expect(await isRead, mode).toBe(false);
  }
  site.close();

  const status = (args: string[], uid?: number) =>
    spawnSync(
      'curl',
      ['-qs', '--noproxy', '*', '-o', '/dev/null', '-w', '%{http_code}', '--json', body, ...args],
      { uid, gid: uid, cwd: '/', encoding: 'utf8' },
    ).stdout;
  expect(status([api, '-H', `Origin: ${origin}`])).toBe('403');
  expect(status([api, '-H', 'Host: example.org'])).toBe('403');
  expect(status([new URL('/wrong/api', api).href])).toBe('403');
  const nobody = 65534;
  if (process.getuid?.() === 0) expect(status([api], nobody)).toBe('403');
  expect(hasAutostart()).toBe(false);
  // The same request works for the window's own user.
  expect(status([api])).toBe('200');
  expect(hasAutostart()).toBe(true);

  stop();
  await expect(page.getByRole('heading', { name: 'Dieses Fenster ist geschlossen' })).toBeVisible();
  await checkScreen(page, 'hf-closed');
});

test('an address opens the share dialog once, and only for those who may share @desktop', async ({
  page,
  user,
  admin,
  otherPage,
}) => {
  await page.goto(`/files?space=${user.space}&action=share`);
  await expect(page.getByRole('dialog', { name: `Share “${user.space}”` })).toBeVisible();
  await confirm(page, 'Close');
  await expect(page).not.toHaveURL(/action=/);

  const viewer = `viewer-of-${user.space}`;
  await admin.createUser(viewer);
  await user.api.put(user.space, 'plans/summer.txt', 'text');
  const params = { space: user.space, path: 'plans' };
  await user.api.call('PUT', '/shares', { data: { ...params, user: viewer, role: 'viewer' } });
  const { id } = (await (await user.api.call('GET', '/files/entry', { params })).json()) as { id: string };
  await page.goto(`/files?id=${id}&action=share`);
  await expect(page.getByRole('dialog', { name: 'Share “plans”' })).toBeVisible();
  const guest = await otherPage();
  await guest.goto(page.url());
  await signIn(guest, viewer);
  await expect(guest.getByRole('row', { name: 'summer.txt' })).toBeVisible();
  await expect(guest.getByRole('dialog')).toBeHidden();
});

test('a second account does not replace one that has no folder yet @desktop', async ({
  user,
  server,
  admin,
  computer,
  otherPage,
}) => {
  const bob = `bob-of-${user.space}`;
  await admin.createUser(bob);
  const page = await otherPage();
  await page.goto((await computer.open('window')).url);
  await connect(page, server.url, bob);
  await expect(page.getByRole('checkbox', { name: bob })).toBeVisible();
  await page.context().clearCookies({ name: /holdfast/ });
  await goTo(page, 'Settings');
  await page.getByRole('link', { name: 'Add an account' }).click();
  await connect(page, server.url, user.name);
  await expect(page.getByRole('checkbox', { name: user.name })).toBeVisible();
  for (const name of [bob, user.name]) expect(computer.hf('--account', name, 'whoami')).toContain(name);
});
