import { execFileSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdir, readdir, writeFile } from 'node:fs/promises';
import { button, checkScreen, confirm, expect, field } from './fixtures.ts';
import { CAN_MOUNT, connect, group, test } from './support/desktop.ts';

test('the set-up page of hf leads to a synced folder @desktop', async ({
  user,
  server,
  computer,
  otherPage,
}) => {
  for (const path of ['plans/summer.txt', 'plans/old/1999.txt', 'films/long.txt'])
    await user.api.put(user.space, path, 'text');
  const { url, exited } = await computer.open('setup');
  const page = await otherPage();
  await page.goto(url);
  for (const address of [url, new URL('/start', url).href, new URL('/?state=&code=1', url).href]) {
    expect((await fetch(address, { redirect: 'manual' })).status, address).toBe(403);
  }
  await field(page, 'Server address').fill('not an address');
  await button(page, 'Continue').click();
  await expect(page.getByRole('alert')).toContainText('is not a web address');
  await checkScreen(page, 'hf-server');
  await connect(page, server.url, user.name);

  await page.getByRole('checkbox', { name: user.name }).uncheck();
  const space = group(page, user.space);
  await space.getByRole('checkbox').check();
  await space.getByText('Choose subfolders').click();
  await space.getByRole('checkbox', { name: 'films' }).uncheck();
  await button(space, 'Subfolders of plans').click();
  await space.getByRole('checkbox', { name: 'old' }).uncheck();
  await space.getByRole('textbox').fill('Work');
  await button(page, 'Start syncing').click();
  await expect(page.getByRole('alert')).toContainText('Enter the full path');
  await space.getByRole('textbox').fill('~/Work');
  await checkScreen(page, 'hf-folders');
  await button(page, 'Start syncing').click();
  const done = page.getByRole('heading', { name: 'This computer is set up' });
  await expect(done).toBeVisible();

  expect(await exited).toEqual([0, null]);
  await checkScreen(page, 'hf-done');
  await expect(done).toBeVisible();
  await expect(page.getByText(computer.path('Work'))).toBeVisible();
  computer.hf('sync', 'wait');
  expect((await readdir(computer.path('Work'))).sort()).toEqual(['.holdfast', 'plans']);
  expect(await readdir(computer.path('Work/plans'))).toEqual(['summer.txt']);
  expect(existsSync(computer.path('.config/autostart/hf.desktop'))).toBe(true);
});

test('the set-up asks before others get to see files, and repeats no step @desktop', async ({
  page,
  user,
  computer,
}) => {
  await user.api.put(user.space, 'public.txt', 'text');
  await user.api.createLink(user.space, 'public.txt');
  for (const name of ['Diary', 'Notes']) {
    await mkdir(computer.path(name));
    await writeFile(computer.path(name, 'monday.txt'), name);
  }
  computer.logIn(user.name);
  const added: string[] = [];
  page.on('request', (request) => {
    const body = request.postDataJSON() as { call: string; space: string } | null;
    if (body?.call === 'add-folder') added.push(body.space);
  });
  await page.goto((await computer.open('setup', '--no-autostart')).url);
  await page.getByRole('checkbox', { name: user.name }).check();
  const space = group(page, user.space);
  await space.getByRole('checkbox').check();
  for (const name of ['Diary', 'Notes']) {
    await space.getByRole('textbox').fill(`~/${name}`);
    await button(page, 'Start syncing').click();
    await expect(space).toContainText(`already in ${computer.path(name)}`);
    await expect(field(space, 'Upload these files')).not.toBeChecked();
    await field(space, 'Upload these files').check();
  }
  await checkScreen(page, 'hf-warning');
  await button(page, 'Start syncing').click();
  await expect(page.getByRole('heading', { name: 'This computer is set up' })).toBeVisible();
  expect(added).toEqual([user.name, user.space, user.space, user.space]);
  computer.hf('sync', 'wait');
  expect(await user.api.read(user.space, 'monday.txt')).toBe('Notes');
  expect(existsSync(computer.path('.config/autostart/hf.desktop'))).toBe(false);
});

test('the set-up page of hf mounts, and the window unmounts @desktop', async ({ page, user, computer }) => {
  test.skip(!CAN_MOUNT, 'mounting needs /dev/fuse and fusermount3');
  await user.api.put(user.space, 'plan.txt', 'text');
  computer.logIn(user.name);
  const setup = await computer.open('setup', '--no-autostart');
  await page.goto(setup.url);
  await page.getByRole('checkbox', { name: 'Files on demand' }).check();
  for (const name of [user.name, user.space]) await page.getByRole('checkbox', { name }).uncheck();
  await field(page, 'Empty or new folder on this computer').fill('~/Cloud');
  await button(page, 'Start syncing').click();
  await expect(page.getByText('Files on demand: all spaces')).toBeVisible();
  computer.hf('status');
  const cloud = computer.path('Cloud');
  const space =
    (await readdir(cloud)).find((name) => existsSync(computer.path('Cloud', name, 'plan.txt'))) ?? '';
  expect(await computer.read(`Cloud/${space}/plan.txt`)).toBe('text');

  await setup.exited;
  await page.goto((await computer.open('window', '--page', 'settings')).url);
  await expect(page.getByText(/^Cache: /)).toBeVisible();
  await checkScreen(page, 'hf-mounts');
  await writeFile(computer.path('Cloud', space, 'plan.txt'), 'changed');
  await button(group(page, cloud), 'Remove').click();
  await confirm(page, 'Remove');
  await expect(group(page, cloud)).toBeHidden();
  expect(await readdir(cloud)).toEqual([]);
  expect(await user.api.read(user.space, 'plan.txt')).toBe('changed');

  await button(page, 'Add files on demand').click();
  await field(page, 'Empty or new folder on this computer').fill('~/Cloud');
  await confirm(page, 'Add');
  expect(await computer.read(`Cloud/${space}/plan.txt`)).toBe('changed');

  // A file manager's Eject does this.
  execFileSync('fusermount3', ['-uz', cloud]);
  await page.getByRole('link', { name: 'Activity' }).click();
  await button(page, 'Start files on demand').click();
  await expect.poll(() => computer.read(`Cloud/${space}/plan.txt`)).toBe('changed');
});
