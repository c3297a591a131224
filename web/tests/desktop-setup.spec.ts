import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { button, checkScreen, expect, field, signIn, test } from './fixtures.ts';
import { BIN_DIR } from './support/server.ts';

test('the set-up page of hf leads to a synced folder @desktop', async ({ user, server, otherPage }) => {
  for (const path of ['plans/summer.txt', 'films/long.txt']) await user.api.put(user.space, path, 'text');
  const home = join(server.directory, `computer-of-${user.name}`);
  // Without the variables of a desktop session, hf touches nothing of the user who runs the test.
  const env = { PATH: process.env.PATH, HOME: home, XDG_RUNTIME_DIR: home, BROWSER: 'true' };
  const hf = (...args: string[]) => execFileSync(join(BIN_DIR, 'hf'), args, { env, stdio: 'pipe' });
  const setup = spawn(join(BIN_DIR, 'hf'), ['setup'], { env });
  const exited = once(setup, 'exit');
  try {
    let url = '';
    for await (const line of createInterface(setup.stdout)) {
      url = line.trim();
      if (url.startsWith('http')) break;
    }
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
