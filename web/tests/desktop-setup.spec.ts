import { execFileSync, spawn, spawnSync, type ChildProcessWithoutNullStreams } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { button, checkScreen, expect, field, PASSWORD, signIn, test } from './fixtures.ts';
import { BIN_DIR } from './support/server.ts';

async function printedAddress(setup: ChildProcessWithoutNullStreams) {
  for await (const line of createInterface(setup.stdout)) {
    if (line.trim().startsWith('http')) return line.trim();
  }
  throw new Error('hf setup printed no address');
}

test('the set-up page of hf leads to a synced folder @desktop', async ({ user, server, otherPage }) => {
  for (const path of ['plans/summer.txt', 'films/long.txt']) await user.api.put(user.space, path, 'text');
  const home = join(server.directory, `computer-of-${user.name}`);
  // Without the variables of a desktop session, hf touches nothing of the user who runs the test.
  const env = { PATH: process.env.PATH, HOME: home, XDG_RUNTIME_DIR: home, BROWSER: 'true' };
  const hf = (...args: string[]) => execFileSync(join(BIN_DIR, 'hf'), args, { env, stdio: 'pipe' });
  const setup = spawn(join(BIN_DIR, 'hf'), ['setup'], { env });
  const exited = once(setup, 'exit');
  try {
    const url = await printedAddress(setup);
    const page = await otherPage();
    await page.goto(url);
    for (const address of [url, new URL('/start', url).href, new URL('/?state=&code=1', url).href]) {
      expect((await fetch(address, { redirect: 'manual' })).status, address).toBe(403);
    }
    await checkScreen(page, 'hf-server');
    await field(page, 'Server address').fill('not an address');
    await button(page, 'Continue').click();
    await expect(page.getByRole('alert')).toContainText('is not a web address');
    await field(page, 'Server address').fill(server.url);
    await button(page, 'Continue').click();
    await signIn(page, user.name);
    await button(page, 'Connect').click();

    const folder = page.getByRole('group', { name: user.space }).getByRole('textbox');
    await page.getByText('Choose subfolders').click();
    await page.getByRole('checkbox', { name: 'films' }).uncheck();
    await folder.fill('Work');
    await button(page, 'Start syncing').click();
    await expect(page.getByRole('alert')).toContainText('Enter the full path');
    await folder.fill('~/Work');
    await checkScreen(page, 'hf-folders');
    await button(page, 'Start syncing').click();
    await expect(page.getByRole('heading', { name: 'This computer is set up' })).toBeVisible();
    await checkScreen(page, 'hf-done');

    expect(await exited).toEqual([0, null]);
    hf('sync', 'wait');
    expect((await readdir(join(home, 'Work'))).sort()).toEqual(['.holdfast', 'plans']);
    expect(existsSync(join(home, '.config/autostart/hf.desktop'))).toBe(true);
  } finally {
    setup.kill();
    hf('daemon', 'stop');
  }
});

test('the set-up page of hf mounts and unmounts @desktop', async ({ user, server, otherPage }) => {
  const hasFuse = spawnSync('sh', ['-c', 'test -w /dev/fuse && fusermount3 -V']).status === 0;
  test.skip(!hasFuse && process.env.CI === undefined, 'mounting needs /dev/fuse and fusermount3');
  await user.api.put(user.space, 'plan.txt', 'text');
  const home = join(server.directory, `computer-of-${user.name}`);
  const cloud = join(home, 'Cloud');
  const env = { PATH: process.env.PATH, HOME: home, XDG_RUNTIME_DIR: home, BROWSER: 'true' };
  const program = join(BIN_DIR, 'hf');
  const hf = (args: string[], input = '') => execFileSync(program, args, { env, input, stdio: 'pipe' });
  hf(['login', server.url, '--user', user.name, '--password-stdin'], `${PASSWORD}\n`);
  let setup = spawn(program, ['setup', '--no-autostart'], { env });
  try {
    const page = await otherPage();
    await page.goto(await printedAddress(setup));
    for (const box of await page.getByRole('checkbox').all()) await box.uncheck();
    await page.getByRole('checkbox', { name: 'Files on demand' }).check();
    await field(page, 'Empty or new folder on this computer').fill('~/Cloud');
    await button(page, 'Start syncing').click();
    await expect(page.getByText('Files on demand: all spaces')).toBeVisible();
    hf(['status']);
    const space = (await readdir(cloud)).find((name) => existsSync(join(cloud, name, 'plan.txt'))) ?? '';
    expect(await readFile(join(cloud, space, 'plan.txt'), 'utf8')).toBe('text');

    setup.kill();
    setup = spawn(program, ['setup', '--no-autostart'], { env });
    await page.goto(await printedAddress(setup));
    await checkScreen(page, 'hf-mounts');
    const body = new URLSearchParams({ directory: cloud });
    expect((await fetch(new URL('/unmount', page.url()), { method: 'POST', body })).status).toBe(403);
    await writeFile(join(cloud, space, 'plan.txt'), 'changed');
    await button(page, 'Unmount').click();
    await expect(page.getByRole('status')).toContainText('Unmounted');
    expect(await readdir(cloud)).toEqual([]);
    expect(hf(['cat', `${user.space}/plan.txt`]).toString()).toBe('changed');
  } finally {
    setup.kill();
    spawnSync(program, ['unmount', '--force', cloud], { env });
    hf(['daemon', 'stop']);
  }
});
